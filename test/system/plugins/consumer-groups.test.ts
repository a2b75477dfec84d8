// Consumer groups as subscription plans, on three real nodes: changed by a file, by Kong's Admin API paths,
// and by an undo.
import { expect } from 'chai'
import { parse } from 'yaml'
import type { JsonObject } from '../../../src/base/json.ts'
import { CommandLine } from '../../support/cli/command-line.ts'
import type { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { sharedGroup } from '../../support/node/shared-group.ts'

describe('consumer groups on real nodes @slow', () => {
  let group: NodeGroup
  let first: NodeProcess
  let line: CommandLine

  before(async () => {
    group = await sharedGroup()
    first = group.nodes[0] as NodeProcess
    line = await CommandLine.on(group.database)
  })
  beforeEach(() => apply(plans('free')))
  after(() => line?.remove())

  const limit = (year: number) => ({ name: 'rate-limiting', config: { year, policy: 'cluster' } })
  const plans = (ofAnn: string): JsonObject => ({
    _format_version: '3.0',
    services: [{ name: 'shop', url: group.upstream.url, routes: [{ name: 'all', paths: ['/'] }] }],
    plugins: [{ name: 'key-auth' }, limit(100), { ...limit(1000), consumer_group: 'free' }],
    consumer_groups: [
      { name: 'free' },
      { name: 'gold', plugins: [limit(5000)], consumers: [{ username: 'bob' }] },
    ],
    consumers: [
      { username: 'ann', keyauth_credentials: [{ key: 'ann' }], groups: [{ name: ofAnn }] },
      { username: 'bob', keyauth_credentials: [{ key: 'bob' }], groups: [{ name: 'gold' }] },
    ],
  })
  const send = async (file: JsonObject) =>
    (
      await first.askGateway('POST', '/config/apply', {
        files: [{ name: 'a.json', text: JSON.stringify(file) }],
        prune: true,
      })
    ).body
  async function apply(file: JsonObject) {
    const body = await send(file)
    expect(body.errors).to.deep.equal([])
    return body
  }
  const troop = (...words: string[]) => line.troop(...words, '--admin', first.gatewayAdmin)

  /** Calls each node in turn. */
  async function headerFor(apikey: string, name = 'ratelimit-limit'): Promise<number[]> {
    const values = []
    for (const node of group.nodes)
      values.push(Number((await node.call('/', { headers: { apikey } })).headers.get(name)))
    return values
  }
  const expectLimit = async (apikey: string, year: number) =>
    expect(await headerFor(apikey)).to.deep.equal([year, year, year])

  it('moves a consumer to another group while keeping its rate limit count, on all nodes, and undoes that', async () => {
    const used = 1000 - Math.min(...(await headerFor('ann', 'ratelimit-remaining')))
    const { position } = await apply(plans('gold'))
    expect(await headerFor('ann', 'ratelimit-remaining')).to.deep.equal([1, 2, 3].map((n) => 5000 - used - n))
    expect((await troop('explain', `${first.proxy}/`, '--consumer', 'ann')).stdout).to.include(
      'set for group gold',
    )
    expect((await troop('history', 'consumer-group', 'gold')).stdout).to.include(
      'consumer ann in consumer group gold',
    )
    const { code, stdout, stderr } = await troop('undo', String(position), '--yes', '--allow-opening')
    expect(code, stdout + stderr).to.equal(0)
    await expectLimit('ann', 1000)
  })

  it('removes an untagged membership if a file manages its consumer by a tag', async () => {
    await first.askGateway('POST', '/consumers', { username: 'eve', tags: ['team'] })
    await first.askGateway('POST', '/consumer_groups/gold/consumers', { consumer: 'eve' })
    const consumers = [{ username: 'eve', groups: [{ name: 'free' }] }]
    const header = { _format_version: '3.0', _info: { select_tags: ['team'] } }
    expect((await apply({ ...header, consumers: [{ username: 'eve' }] })).changes).to.deep.equal([])
    await apply({ ...header, consumers })
    const { data } = (await first.askGateway('GET', '/consumers/eve/consumer_groups')).body
    expect(data.map(({ name }: JsonObject) => name)).to.deep.equal(['free'])
    await expectLimit('bob', 5000)
  })

  it('exports memberships in one canonical form, which changes nothing when it is applied', async () => {
    const exported = parse((await troop('config', 'export')).stdout)
    expect(exported.consumers.map(({ groups }: JsonObject) => groups)).to.deep.equal([
      [{ name: 'free' }],
      [{ name: 'gold' }],
    ])
    expect(exported.consumer_groups[1]).to.deep.equal({ name: 'gold', plugins: [limit(5000)] })
    for (const file of [exported, plans('free')]) expect((await apply(file)).changes).to.deep.equal([])
  })

  it('rejects a file with parts that would be ignored, or with an unknown group', async () => {
    const faultOf = async (part: JsonObject) =>
      JSON.stringify((await send({ ...plans('free'), ...part })).errors)
    expect(
      await faultOf({ consumer_groups: [{ name: 'gold', consumers: [{ custom_id: 'a' }] }] }),
    ).to.include('must specify its username or id')
    expect(await faultOf(plans('glod'))).to.include('consumer group glod')
    expect(
      await faultOf({ consumers: [{ username: 'bob', groups: [{ name: 'gold', plugins: [] }] }] }),
    ).to.include('plugins is not allowed here')
    expect(await faultOf({ plugins: [{ name: 'key-auth', consumer_group: 'gold' }] })).to.include(
      'consumer_group',
    )
    expect(await faultOf({ plugins: [{ ...limit(1), consumer_group: 'gold', consumer: 'ann' }] })).to.include(
      'consumer_group',
    )
  })

  it("serves Kong's Admin API paths for group members", async () => {
    const ask = async (status: number, request: string, body?: JsonObject) => {
      const answer = await first.askGateway(...(request.split(' ') as [string, string]), body)
      expect(answer.status, `${request}: ${answer.text}`).to.equal(status)
      return answer.body
    }
    const namesIn = (rows: JsonObject[]) => rows.map(({ name, username }) => name ?? username).sort()
    await ask(404, 'POST /consumer_groups/gold/consumers', { consumer: ['ann', 'nobody'] })
    await ask(404, 'GET /consumer_groups/gold/consumers/ann')
    await ask(400, 'POST /consumer_groups/gold/consumers', {})
    await ask(201, 'POST /consumer_groups/gold/consumers', { consumer: 'ann' })
    await ask(409, 'POST /consumers/ann/consumer_groups', { group: 'gold' })
    expect(namesIn((await ask(200, 'GET /consumers/ann/consumer_groups')).data)).to.deep.equal([
      'free',
      'gold',
    ])
    expect(namesIn((await ask(200, 'GET /consumer_groups/gold')).consumers)).to.deep.equal(['ann', 'bob'])
    const page = await ask(200, 'GET /consumer_groups/gold/consumers?size=1')
    const rest = await ask(200, `GET ${page.next}`)
    expect([namesIn([...page.data, ...rest.data]), rest.next]).to.deep.equal([['ann', 'bob'], null])
    await expectLimit('ann', 1000)
    await ask(204, 'DELETE /consumers/ann/consumer_groups/free')
    await expectLimit('ann', 5000)
    await ask(204, 'DELETE /consumers/ann/consumer_groups')
    await expectLimit('ann', 100)
    await expectLimit('bob', 5000)
    const { headers } = await first.askGateway('DELETE', '/consumer_groups/gold')
    await expectLimit('bob', 100)
    expect((await ask(200, 'GET /plugins')).data).to.have.length(3)
    await troop('undo', String(headers.get('x-troop-position')), '--yes', '--allow-opening')
    await expectLimit('bob', 5000)
  })
})
