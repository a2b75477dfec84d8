// Measures the CPU time and the peak memory of `troop config replay`, bundled as for the package.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createWriteStream } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { createGzip } from 'node:zlib'
import { expect } from 'chai'
import { kongRecord } from '../support/cli/kong-record.ts'
import { markdownTable } from '../support/measure.ts'
import { bundleProgram, troopProgram } from '../support/node/bundle.ts'
import type { BenchOptions } from './bench.ts'

const routeCount = 200
const consumerCount = 1000

/** Makes the process report its own use of resources. */
const probe = `data:text/javascript,process.on('exit', () => console.error(JSON.stringify(process.resourceUsage())))`

export async function bench({ toy, quick }: BenchOptions): Promise<string> {
  const records = toy ? 2000 : quick ? 100_000 : 1_000_000
  const dir = await mkdtemp(join(tmpdir(), 'troop-replay-'))
  try {
    const program = toy ? troopProgram : ((await bundleProgram(dir)).BUNDLED_PROGRAM as string)
    await writeFile(join(dir, 'kong.json'), JSON.stringify(configuration()))
    const rows = [['Log', 'Records', 'Seconds', 'Records per CPU second', 'Peak memory']]
    for (const isDistinct of [false, true]) {
      const log = join(dir, 'requests.log.gz')
      await pipeline(lines(records, isDistinct), createGzip({ level: 1 }), createWriteStream(log))
      const startMs = performance.now()
      const args = ['--import', probe, program, 'config', 'replay', log, join(dir, 'kong.json'), '--json']
      const child = spawn(process.execPath, args)
      const [stdout, stderr] = await Promise.all([
        text(child.stdout),
        text(child.stderr),
        once(child, 'close'),
      ])
      const seconds = (performance.now() - startMs) / 1000
      const different = isDistinct ? records : records / routeCount
      expect(JSON.parse(stdout), stderr).to.include({ different, same: records - different })
      const { userCPUTime, systemCPUTime, maxRSS } = JSON.parse(stderr)
      rows.push([
        isDistinct ? 'each record in its own group' : 'one changed route',
        String(records),
        seconds.toFixed(1),
        ((records * 1e6) / (userCPUTime + systemCPUTime)).toFixed(0),
        `${(maxRSS / 1024).toFixed(0)} MB`,
      ])
    }
    return markdownTable(rows)
  } finally {
    await rm(dir, { recursive: true })
  }
}

function configuration(): object {
  const routes = Array.from({ length: routeCount }, (_, i) => ({
    name: `route-${i}`,
    paths: [`/api/${i}/`],
    strip_path: i > 0,
  }))
  const plugins = [
    { name: 'key-auth' },
    { name: 'acl', config: { allow: ['users'] } },
    { name: 'cors' },
    { name: 'rate-limiting', config: { minute: 100 } },
    { name: 'request-transformer', config: { add: { headers: ['x-gateway:1'] } } },
  ]
  const consumers = Array.from({ length: consumerCount }, (_, i) => ({
    username: `user-${i}`,
    keyauth_credentials: [{ key: `key-${i}` }],
    acls: [{ group: 'users' }],
  }))
  return {
    _format_version: '3.0',
    services: [{ name: 'orders', host: 'orders.test', routes, plugins }],
    consumers,
  }
}

/** Yields 100 records at a time. Every tenth request has no key. */
function* lines(count: number, isDistinct: boolean): Generator<string> {
  const lineOf = (n: number) => {
    const [route, user] = [isDistinct ? routeCount + n : n % routeCount, n % consumerCount]
    const uri = `/api/${route}/items/${n}?page=2`
    const hasKey = n % 10 !== 9
    const record = kongRecord(hasKey ? { uri, headers: { apikey: `key-${user}` } } : { uri, ownStatus: 401 })
    return JSON.stringify({
      ...record,
      route: { ...record.route, name: `route-${route}`, id: String(route), paths: [`/api/${route}/`] },
      upstream_uri: `/items/${n}?page=2`,
      ...(hasKey && { consumer: { username: `user-${user}` }, authenticated_entity: { id: String(user) } }),
    })
  }
  for (let n = 0; n < count; n += 100)
    yield `${Array.from({ length: 100 }, (_, i) => lineOf(n + i)).join('\n')}\n`
}
