// A configuration file applied by `troop config apply`, and by Debian's decK.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { stringify } from 'yaml'
import { systemClock } from '../../src/base/clock.ts'
import type { JsonObject } from '../../src/base/json.ts'
import { markdownTable, median } from '../support/measure.ts'
import { troopProgram } from '../support/node/bundle.ts'
import { NodeGroup } from '../support/node/node-group.ts'
import { findProgram } from '../support/programs/program.ts'
import { runProgram } from '../support/programs/run-program.ts'
import type { BenchOptions } from './bench.ts'

type Tool = readonly [name: string, apply: (path: string) => Promise<unknown>]

interface Run {
  readonly ms: number
  /** The number of transactions. */
  readonly writes: number
}

interface Round {
  readonly created: Run
  readonly changed: Run
  /** The number of entities that remain after applying a file whose last plugin the gateway rejects. */
  readonly left: number
}

const tables = ['plugins', 'routes', 'services'].map((name) => `gateway_${name}`)

export async function bench({ toy }: BenchOptions): Promise<string> {
  const group = await NodeGroup.make()
  try {
    for (let i = 0; i < (toy ? 1 : 3); i++) await group.start()
    const [{ dir, gatewayAdmin }] = group.nodes as [(typeof group.nodes)[0]]
    const program = findProgram('deck')
    const troop = [troopProgram, 'config', 'apply', '--prune', '--yes', '--admin', gatewayAdmin]
    const tools: Tool[] = [['troop config apply', (path) => runProgram(process.execPath, ...troop, path)]]
    if (program)
      tools.push([
        'deck sync 1.4',
        (path) => runProgram(program, 'sync', '--kong-addr', gatewayAdmin, '-s', path),
      ])

    const services = toy ? 2 : 100
    const path = join(dir, 'kong.yml')
    const run = async ([name, apply]: Tool, file: JsonObject, mustFail = false): Promise<Run> => {
      await writeFile(path, stringify(file))
      const [before] = await group.database.query('select max(position) as head from events')
      const startedAt = systemClock.monotonic()
      const error = await apply(path).catch((error: Error) => error)
      const ms = systemClock.monotonic() - startedAt
      const [{ count }] = (await group.database.query(
        `select count(distinct first)::int from events where position > ${before.head}`,
      )) as [{ count: number }]
      const hasFailed = error instanceof Error
      if (hasFailed !== mustFail) throw new Error(`${name} is wrong`, { cause: error })
      return { ms, writes: count }
    }
    const results = new Map<Tool, Round[]>(tools.map((tool) => [tool, []]))
    // The tools alternate, so that a slow moment of the machine affects all of them.
    for (let round = 0; round < (toy ? 1 : 3); round++) {
      for (const [tool, rounds] of results) {
        await clear(group)
        const created = await run(tool, fileOf(services))
        const changed = await run(tool, fileOf(services, { retries: 1 }))
        await clear(group)
        await run(tool, fileOf(services, {}, { unknown: true }), true)
        rounds.push({ created, changed, left: await countRows(group) })
      }
    }
    const rows = [...results].map(([[name], rounds]) => {
      const seconds = (of: 'created' | 'changed') => median(rounds.map((round) => round[of].ms)) / 1000
      const [first] = rounds
      const times = [seconds('created'), seconds('changed')].map((time) => `${time.toFixed(1)} s`)
      return [name, times[0] ?? '', `${first?.created.writes}`, times[1] ?? '', `${first?.left}`]
    })
    const head = ['', `${3 * services} entities`, 'transactions', 'one changed', 'left by an error']
    return markdownTable([head, ...rows])
  } finally {
    await group.remove()
  }
}

async function clear({ database }: NodeGroup): Promise<void> {
  for (const table of tables) await database.query(`delete from ${table}`)
}

async function countRows({ database }: NodeGroup): Promise<number> {
  const counts = await Promise.all(
    tables.map((table) => database.query(`select count(*)::int from ${table}`)),
  )
  return counts.reduce((sum, [{ count }]) => sum + count, 0)
}

/**
 * A service with a route and a plugin, many times.
 * @param first  fields of the first service
 * @param last   configuration of the last plugin
 */
function fileOf(count: number, first: JsonObject = {}, last: JsonObject = {}): JsonObject {
  const services = Array.from({ length: count }, (_, i) => ({
    name: `shop-${i}`,
    protocol: 'http',
    host: `shop-${i}.example.com`,
    port: 80,
    ...(i === 0 && first),
    routes: [{ name: `shelf-${i}`, paths: [`/shop/${i}`] }],
    plugins: [{ name: 'key-auth', config: i === count - 1 ? last : {} }],
  }))
  return { _format_version: '1.1', services }
}
