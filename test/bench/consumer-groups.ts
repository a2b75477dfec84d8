// 100,000 consumers in three groups, on three nodes: the time of a new limit for one group, and of the calls
// that grow with it.
import assert from 'node:assert/strict'
import { systemClock } from '../../src/base/clock.ts'
import type { JsonObject } from '../../src/base/json.ts'
import { markdownTable } from '../support/measure.ts'
import { NodeGroup } from '../support/node/node-group.ts'
import type { BenchOptions } from './bench.ts'

export async function bench({ toy, quick }: BenchOptions): Promise<string> {
  const consumers = toy ? 30 : quick ? 20_000 : 100_000
  await using releases = new AsyncDisposableStack()
  const group = releases.adopt(await NodeGroup.make(), (made) => made.remove())
  await group.database.query(fill(consumers))
  const first = await group.start()
  if (!toy) await Promise.all([group.start(), group.start()])
  const rows = [[`${consumers} consumers`, 'ms']]
  const ask = async (request: string, body?: JsonObject, title?: string) => {
    const startMs = systemClock.monotonic()
    const answer = await first.askGateway(...(request.split(' ') as [string, string]), body)
    assert(answer.status < 300, answer.text)
    if (title) rows.push([title, (systemClock.monotonic() - startMs).toFixed(0)])
    return answer
  }
  const setLimit = (plan: number, hour: number, title?: string) =>
    ask(
      `PUT /consumer_groups/plan-${plan}/plugins/limit-${plan}`,
      { name: 'rate-limiting', config: { hour } },
      title,
    )
  const requireLimits = async (...limits: (string | null)[]) => {
    for (let consumer = 0; consumer < 30; consumer++)
      for (const node of group.nodes) {
        const { status, headers } = await node.call('/', { headers: { apikey: `key-${consumer}` } })
        assert.deepEqual([status, headers.get('ratelimit-limit')], [200, limits[consumer % 3]])
      }
  }

  await ask('POST /services', { name: 'shop', url: group.upstream.url })
  await ask('POST /services/shop/routes', { paths: ['/'] })
  await ask('POST /plugins', { name: 'key-auth' })
  for (const plan of [0, 1, 2]) await setLimit(plan, 100)
  await requireLimits('100', '100', '100')
  await setLimit(0, 500, 'a new limit for one group')
  await requireLimits('500', '100', '100')
  await ask('PATCH /services/shop', { retries: 1 }, 'a change of a service, for comparison')
  const { body } = await ask('GET /consumer_groups/plan-0', undefined, 'a group with all members')
  assert.equal(body.consumers.length, Math.ceil(consumers / 3))
  await ask('DELETE /consumer_groups/plan-0', undefined, 'the deletion of a group')
  await requireLimits(null, '100', '100')
  return markdownTable(rows)
}

function fill(consumers: number): string {
  const numbers = `from generate_series(0, ${consumers - 1}) n`
  return `
    set local troop.bulk = on;
    insert into gateway_consumer_groups (id, name) select md5('g' || n)::uuid, 'plan-' || n from generate_series(0, 2) n;
    insert into gateway_consumers (id, username) select md5('c' || n)::uuid, 'consumer-' || n ${numbers};
    insert into gateway_keyauth_credentials (consumer, key) select md5('c' || n)::uuid, 'key-' || n ${numbers};
    insert into gateway_consumer_group_consumers (consumer, consumer_group)
      select md5('c' || n)::uuid, md5('g' || n % 3)::uuid ${numbers};
    analyze`
}
