// Three nodes start at once beside Kong's tables with 100,000 consumers: the time, the memory, and whether
// callers get in.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { systemClock } from '../../src/base/clock.ts'
import { Upstream } from '../../src/testing/upstream.ts'
import { durable, type TestDatabase, testServer } from '../support/datastore/postgres.ts'
import { markdownTable } from '../support/measure.ts'
import { countImports, fingerprintOfKong, kongDatabase } from '../support/node/kong-database.ts'
import { fillKong, guards, kongLogin } from '../support/node/kong-rows.ts'
import { NodeProcess, patientCluster } from '../support/node/node-process.ts'
import type { BenchOptions } from './bench.ts'

const secrets = {
  keyauth_credentials: 'key',
  basicauth_credentials: 'password',
  oauth2_tokens: 'access_token',
}

/**
 * With `long`, every consumer logs in. That takes an hour, since each first login replaces a hash by
 * argon2id.
 */
export async function bench({ toy, quick, long }: BenchOptions): Promise<string> {
  const consumers = toy ? 10 : quick ? 20_000 : 100_000
  await using releases = new AsyncDisposableStack()
  const server = releases.adopt(await testServer({ ...durable, shared_buffers: '128MB' }), (made) =>
    made.remove(),
  )
  const upstream = releases.adopt(await new Upstream().start(), (made) => made.stop())
  const kong = await kongDatabase('3.9', server)
  await fillKong(kong, '3.9', upstream.url, consumers)
  const before = await fingerprintOfKong(kong)
  const settings = { kong_env: true, admin_ssl_listen: '127.0.0.1:0', cluster: patientCluster }
  const prepare = async () =>
    releases.adopt(await NodeProcess.prepare(kong, settings), (node) => node.remove())
  const nodes = [await prepare(), await prepare(), await prepare()]
  const rows = await Promise.all(nodes.map(measureStart))

  assert.equal(await countImports(kong), 1)
  await requireSameSecrets(kong, consumers)
  const step = toy || long ? 1 : consumers / 200
  for (let consumer = 0; consumer < consumers; consumer += step)
    await logIn(nodes[consumer % nodes.length] as NodeProcess, consumer)
  assert.deepEqual(await fingerprintOfKong(kong), before)
  const table = markdownTable([[`${consumers} consumers`, 'serves after, s', 'peak memory, MB'], ...rows])
  return `${table}\n\nAll secrets equal Kong's, and ${consumers / step} consumers got in by key, password and token.`
}

async function measureStart(node: NodeProcess): Promise<string[]> {
  const startMs = systemClock.monotonic()
  await node.launch()
  const seconds = (systemClock.monotonic() - startMs) / 1000
  const peakKb = Number(/VmHWM:\s+(\d+)/.exec(await readFile(`/proc/${node.pid}/status`, 'utf8'))?.[1])
  const role = node.output.includes('Imported from Kong') ? 'the node that imports' : 'a node that waits'
  return [role, seconds.toFixed(0), (peakKb / 1000).toFixed(0)]
}

async function requireSameSecrets(kong: TestDatabase, consumers: number): Promise<void> {
  for (const [table, column] of Object.entries(secrets)) {
    const same = `select count(*)::int from ${table} join troop_beside_public.gateway_${table} using (id, ${column})`
    assert.deepEqual(await kong.query(same), [{ count: consumers }], table)
  }
}

async function logIn(node: NodeProcess, consumer: number): Promise<void> {
  for (const guard of guards) {
    const { status } = await node.call(`/${guard}`, { headers: kongLogin(guard, consumer) })
    assert.equal(status, 200, `${guard} of consumer ${consumer}`)
  }
}
