// Two nodes with a database each take turns at the same work. Only one of them has a keyring.
import assert from 'node:assert/strict'
import type { JsonObject } from '../../../src/base/json.ts'
import { filesOf } from '../../support/admin/users.ts'
import type { TestServer } from '../../support/datastore/postgres.ts'
import { inMs, median } from '../../support/measure.ts'
import { testKey } from '../../support/node/keyring.ts'
import { NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { findProgram } from '../../support/programs/program.ts'
import { childrenCpuMs, hasChild, threadsCpuMs } from '../../support/usage.ts'
import { askUntil, until } from '../../support/wait.ts'
import type { BenchOptions } from '../bench.ts'
import { startUpstream } from '../proxy/answering.ts'
import { loadOn } from '../proxy/load.ts'

/** Returns the figures of one node in one round. */
type Work = (node: NodeProcess, round: number) => Promise<readonly number[]>

const key = testKey('bench')

export async function measureCosts(
  server: TestServer,
  program: string,
  { toy, quick, report = () => {} }: BenchOptions,
): Promise<string[][]> {
  const nginx = findProgram('nginx')
  if (!nginx || !findProgram('wrk')) return [['needs nginx and wrk: nothing was measured']]
  const [small, large] = toy ? [2, 4] : [20, 1000]
  const rounds = toy ? 1 : quick ? 3 : 5
  await using releases = new AsyncDisposableStack()
  const { url } = releases.adopt(await startUpstream(nginx), (upstream) => upstream.stop())
  const nodes: NodeProcess[] = []
  for (const keyring_keys of [[], [key.text]]) {
    const node = await NodeProcess.prepare(
      await server.database(),
      { keyring_keys, cluster: patientCluster },
      { program },
    )
    nodes.push(releases.adopt(node, () => node.remove()))
    await node.launch()
    assert.equal(
      (await node.askGateway('GET', '/keyring')).body.active,
      keyring_keys.length > 0 ? key.id : null,
    )
  }

  const rows = [['CPU time of', 'Without', 'With a keyring', 'Ratio', 'Range of the ratio', 'Goal']]
  const compare = async (titles: readonly string[], goal: string, turns: number, work: Work) => {
    const pairs = await takeTurns(nodes, turns, work)
    for (const [i, title] of titles.entries()) {
      rows.push([title, ...summarize(pairs.map((pair) => pair.map((figures) => figures[i] as number))), goal])
      report(String(rows.at(-1)?.join('  ')))
    }
  }
  const applying = (services: number) => (node: NodeProcess, round: number) =>
    apply(node, fileOf(services, url, round))
  await compare([`an apply of ${small * 5} entities, ms`], '1.2', rounds * 4, applying(small))
  await compare([`an apply of ${large * 5} entities, ms`], '1.2', Math.min(rounds, 3), applying(large))
  await compare(['a cached request with key-auth, µs'], '1.0', rounds * 2, async (node) => {
    const load = { seconds: toy ? 0.1 : 0.5, headers: { apikey: 'key-0' }, prefix: [] }
    assert.equal((await node.call('/shop-0', load)).status, 200)
    return [(await loadOn(`${node.proxy}/shop-0`, node.pid, load)).cpuUs]
  })
  const starts = [`a start with ${large * 5} entities, ms`, 'the same, until the local copy is filled, ms']
  await compare(starts, '1.2', rounds, restart)
  return rows
}

/** Returns the figures by round and node. Round 0 warms up, and the node that begins changes each round. */
async function takeTurns(nodes: readonly NodeProcess[], rounds: number, work: Work) {
  const pairs: (readonly number[])[][] = []
  for (let round = 0; round <= rounds; round++) {
    const pair: (readonly number[])[] = []
    for (const i of round % 2 === 0 ? [0, 1] : [1, 0]) pair[i] = await work(nodes[i] as NodeProcess, round)
    if (round > 0) pairs.push(pair)
  }
  return pairs
}

function summarize(pairs: readonly (readonly number[])[]): string[] {
  const ratios = pairs.map(([plain = 0, sealed = 0]) => sealed / plain)
  const [middle, least, most] = [median(ratios), Math.min(...ratios), Math.max(...ratios)].map((ratio) =>
    ratio.toFixed(2),
  )
  const medians = [0, 1].map((i) => inMs(median(pairs.map((pair) => pair[i] as number))))
  return [...medians, String(middle), `${least} to ${most}`]
}

/** Two of five entities have a sealed value, and each round changes these. */
function fileOf(count: number, url: string, round: number): JsonObject {
  const names = Array.from({ length: count }, (_, i) => `shop-${i}`)
  const plugins = [{ name: 'key-auth', config: { realm: `round ${round}` } }]
  return {
    services: names.map((name) => ({ name, url, routes: [{ name, paths: [`/${name}`] }], plugins })),
    consumers: names.map((username, i) => ({
      username,
      jwt_secrets: [{ key: username, secret: `the secret of round ${round}` }],
      ...(i === 0 && { keyauth_credentials: [{ key: 'key-0' }] }),
    })),
  }
}

async function apply(node: NodeProcess, file: JsonObject): Promise<number[]> {
  const before = await cpuMs(node)
  const { status, text } = await node.askGateway('POST', '/config/apply', filesOf(file))
  assert.equal(status, 200, text.slice(0, 1000))
  await untilCopied(node)
  // The time of a child process counts once it has ended.
  await until(async () => !(await hasChild(node.pid)))
  return [(await cpuMs(node)) - before]
}

async function restart(node: NodeProcess): Promise<number[]> {
  node.signal('SIGTERM')
  await node.ended()
  await node.launch()
  const untilServing = await cpuMs(node)
  await untilCopied(node)
  return [untilServing, await cpuMs(node)]
}

async function untilCopied(node: NodeProcess): Promise<void> {
  await askUntil(
    async () => (await node.askGateway('GET', '/cluster')).body.data[0].copy,
    (state) => state === 'complete',
  )
}

async function cpuMs({ pid }: NodeProcess): Promise<number> {
  return (await threadsCpuMs(pid)) + (await childrenCpuMs(pid))
}
