// Files, plans and the Admin API warn of the same entities. A plan also reports its effects on other
// entities.
import { expect } from 'chai'
import { readGateway } from '../../../src/admin/declarative/declarative.ts'
import { type Clock, systemClock } from '../../../src/base/clock.ts'
import type { Row } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { record } from '../../../src/model/fields.ts'
import { GatewayModel } from '../../../src/model/model.ts'
import { gatewayTables } from '../../../src/model/stored.ts'
import { checkedKinds } from '../../../src/model/warnings/checked-rows.ts'
import type { ConfigurationReport } from '../../../src/reports/configuration-change.ts'
import { MemoryStore } from '../../../src/testing/memory-store.ts'
import { startGatewayAdmin, startGatewayAdminOnPostgres } from '../../support/admin/gateway-admin.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { withShippedEntities } from '../../support/model/shipped-entities.ts'

const options = {
  plugins: withShippedEntities(['cors', 'guard'].map((name) => ({ name, fields: { config: record({}) } }))),
  streamListeners: [{ host: '127.0.0.1', port: 9443, ssl: true }],
  zones: () => ({ ranges: { ams: ['10.1.0.0/16'], fra: ['10.2.0.0/16'] }, ofNodes: ['ams'] }),
}

type Write = readonly [kind: string, fields: object]
const onService = { service: { name: 's' } }
const onRoute = { route: { name: 'r' } }
const service = (fields = {}): Write => ['services', { name: 's', host: 'h.test', ...fields }]
const route = (fields = {}): Write => ['routes', { name: 'r', paths: ['/a'], ...fields }]
const stream = (protocol: string, fields = {}) =>
  route({ paths: null, protocols: [protocol], destinations: [{ port: 9443 }], ...fields })
const plugin = (name: string, fields = {}): Write => ['plugins', { name, ...fields }]
const upstream: Write = ['upstreams', { name: 'shop.pool' }]
const active = { type: 'https', healthy: { interval: 1 } }
const probing: Write = ['upstreams', { name: 'h.test', healthchecks: { active } }]
const unverified = service({ protocol: 'https', port: 443, tls_verify: false })
const consumer = (fields = {}): Write => ['consumers', { username: 'ann', ...fields }]
const methods = ['GET', 'POST']

const doubtful: Readonly<Record<string, readonly [RegExp, ...Write[]]>> = {
  'a parameter in braces': [
    /write ~\/product\/\[\^\/\]\+\/detail/,
    route({ paths: ['/product/{id}/detail'] }),
  ],
  'a parameter after a colon': [/write ~\/\[\^\/\]\+\/detail/, route({ paths: ['/:id/detail'] })],
  'a star in a path': [/write \/star\/,/, route({ paths: ['/star/*'] })],
  'two paths in one': [/write \/ui and \/ui2 as separate/, route({ paths: ['/ui, /ui2'] })],
  'https on port 80': [/set the port to 443/, service({ protocol: 'https' })],
  'http on port 443': [/set the protocol to https/, service({ port: 443 })],
  'a service whose probes do not trust it': [/ignore the tls_verify.*add the CA/, probing, unverified],
  'probes that do not trust a service': [/ignore the tls_verify.*add the CA/, unverified, probing],
  'a misspelt upstream': [/did you mean shop.pool/, upstream, service({ host: 'shp.pool' })],
  'equal routes': [
    /route q .*same conditions.*delete one/,
    route({ name: 'q', paths: ['/b', '/a'] }),
    route({ paths: ['/a', '/b'] }),
  ],
  'a stream route without a listener': [/add "0.0.0.0:9443" to stream_listen/, stream('tcp')],
  'a udp route without a listener': [/add "0.0.0.0:9443 udp" to stream_listen/, stream('udp')],
  'a stream route under a guard': [
    /closes them; attach guard/,
    service(),
    plugin('guard', onService),
    stream('tls', onService),
  ],
  'cors on a route without OPTIONS': [/add OPTIONS/, route({ methods }), plugin('cors', onRoute)],
  'a route without OPTIONS under cors': [/add OPTIONS/, plugin('cors'), route({ methods })],
  'a disabled plugin under an enabled one': [
    /the guard of the service runs instead/,
    service(),
    route(onService),
    plugin('guard', onService),
    plugin('guard', { ...onRoute, enabled: false }),
  ],
}

const sound: Readonly<Record<string, readonly Write[]>> = {
  'unusual paths': [route({ paths: ['/jobs:cancel', '/a,b', '~/x/\\d{2}', '~/(?:y|z)'] })],
  'https to an upstream': [upstream, service({ protocol: 'https', host: 'shop.pool' })],
  'a host beside a used upstream': [
    upstream,
    service({ name: 't', host: 'shop.pool' }),
    service({ host: 'shp.pool' }),
  ],
  'the twin of a disabled route': [service({ enabled: false }), route({ name: 'q', ...onService }), route()],
  'a route for preflights': [
    plugin('cors'),
    route({ name: 'q', paths: ['/'], methods: ['OPTIONS'] }),
    route({ methods }),
  ],
  'a route for GET under global cors': [plugin('cors'), route({ methods: ['GET'] })],
  'a stream route with a listener': [stream('tls')],
  'a disabled plugin above an enabled one': [
    route(),
    plugin('guard', onRoute),
    plugin('guard', { enabled: false }),
  ],
}

function fileOf(writes: readonly Write[]): string {
  const lists = [...Map.groupBy(writes, ([kind]) => kind)].map(([kind, all]) => [
    kind,
    all.map(([, fields]) => fields),
  ])
  return JSON.stringify({ _format_version: '3.0', ...Object.fromEntries(lists) })
}

describe('entity warnings', () => {
  let admin: Awaited<ReturnType<typeof startGatewayAdminOnPostgres>>
  /** The tables in the node's memory. */
  const memory = new Map<string, Map<string, Row>>()
  before(async () => {
    // On a busy machine, the checks of a write can take longer than its response waits.
    const clock: Clock = { ...systemClock, after: (ms, run) => systemClock.after(ms * 60, run) }
    admin = await startGatewayAdminOnPostgres({
      ...options,
      clock,
      wholeTables: ({ name }) => memory.get(name),
    })
  })
  after(() => admin.stop())

  async function send(path: string, body: object, method = 'POST'): Promise<Response> {
    const response = await fetch(`${admin.origin}/${path}`, {
      method,
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    })
    expect(response.ok, await response.clone().text()).to.equal(true)
    return response
  }

  async function change(act: 'plan' | 'apply', writes: readonly Write[], more = {}) {
    const response = await send(`config/${act}`, {
      files: [{ name: 'kong.json', text: fileOf(writes) }],
      ...more,
    })
    return ((await response.json()) as ConfigurationReport).warnings
  }

  const store = (writes: readonly Write[]) =>
    change('apply', [...writes, consumer({ username: 'first' })], { prune: true })

  /** Returns the warnings of a file with all writes, and of the last write as a plan and as a request. */
  async function warningsOf(writes: readonly Write[]): Promise<string[]> {
    const model = new GatewayModel({ ...options, clock: systemClock, random: systemRandom })
    const read = await readGateway([{ name: 'kong.json', bytes: Buffer.from(fileOf(writes)) }], {
      model,
      environment: {},
    })
    const last = writes.at(-1) as Write
    await store(writes.slice(0, -1))
    const lists = [read.warnings, await change('plan', [last])]
    const headerOf = async () => (await send(...last)).headers.get('x-troop-warning') ?? ''
    const header = await headerOf()
    await store(writes.slice(0, -1))
    const tables = checkedKinds.map((kind) => gatewayTables[kind])
    for (const { name } of tables) memory.set(name, new Map())
    await admin.store.scan(tables, ({ name }, rows) => {
      for (const row of rows) memory.get(name)?.set(String(row.id), row)
    })
    expect(await headerOf().finally(() => memory.clear()), 'from memory').to.equal(header)
    return [...lists.map((list) => list.map(({ message, hint }) => `${message}; ${hint}`).join()), header]
  }

  for (const [name, [expected, ...writes]] of Object.entries(doubtful))
    it(`report ${name} in a file, a plan and a response`, async () => {
      for (const text of await warningsOf(writes)) expect(text).to.match(expected)
    })

  for (const [name, writes] of Object.entries(sound))
    it(`are not raised for ${name}`, async () => {
      expect(await warningsOf(writes)).to.deep.equal(['', '', ''])
    })

  describe('about zones', () => {
    const [near, far] = [{ target: '10.1.0.1:80' }, { target: '10.2.0.1:80' }]
    const cases: Record<string, [RegExp, object, object]> = {
      'name a misspelt zone': [/the tag zone:fro/, near, { ...far, tags: ['zone:fro'] }],
      'name a zone without a target': [/no target is in zone ams/, far, { ...near, weight: 0 }],
      'name a zone with only a standby': [/no target is in zone ams/, far, { ...near, failover: true }],
      'name a tiny near side': [/a weight of 1 out of 101/, far, { ...near, weight: 1 }],
      'spare equal zones': [/^$/, near, far],
      'spare a name whose addresses may be near': [/^$/, far, { target: 'shop.test:80', weight: 1 }],
    }
    for (const [title, [expected, first, second]] of Object.entries(cases))
      it(`${title} in a file, and at the write of a target or its upstream`, async () => {
        const pool = (...targets: object[]): Write => [
          'upstreams',
          { name: 'pool', tags: ['prefer-same-zone'], targets },
        ]
        expect((await store([pool(first, second)])).map(({ message }) => message).join()).to.match(expected)
        await store([pool(first)])
        const responses = [
          await send('upstreams/pool/targets', second),
          await send('upstreams/pool', { slots: 100 }, 'PATCH'),
        ]
        for (const { headers } of responses) expect(headers.get('x-troop-warning') ?? '').to.match(expected)
      })
  })

  it('do not scan a large table after a write, and still check the written row @slow', async () => {
    const many = Array.from({ length: 999 }, (_, at) => route({ name: `r${at}`, paths: [`/${at}/*`] }))
    await store(many)
    const warningOf = async (name: string) =>
      (await send(...route({ name, paths: ['/0/*'] }))).headers.get('x-troop-warning')
    expect(await warningOf('last')).to.include('same conditions')
    expect(await warningOf('beyond'))
      .to.include('matched literally')
      .and.not.include('same conditions')
  })

  for (const fault of ['fails', 'hangs'])
    it(`are left out of the response if their query ${fault}`, async () => {
      const clock = new ManualClock()
      clock.advance(1_800_000_000_000)
      const broken = new MemoryStore()
      broken.listById = async () => {
        if (fault === 'fails') throw new Error('no connection')
        setImmediate(() => clock.advance(1000))
        return new Promise(() => {})
      }
      const own = await startGatewayAdmin({ ...options, store: broken, clock })
      const body = new URLSearchParams({ host: 'h.test', port: '443' })
      const { status, headers } = await fetch(`${own.origin}/services`, { method: 'POST', body }).finally(
        own.stop,
      )
      expect([status, headers.get('x-troop-warning')]).to.deep.equal([201, null])
    })

  describe('about untagged child entities', () => {
    const tags = ['team-a']
    const own = [service(), route(onService), consumer(), upstream]
    const messagesOf = (warnings: ConfigurationReport['warnings'] = []) =>
      warnings.filter(({ code }) => code === 'untagged-child').map(({ message }) => message)
    const exported = async (query: string) =>
      (await (await fetch(`${admin.origin}/config${query}`)).json()) as Partial<ConfigurationReport>

    beforeEach(async () => {
      await store([route({ name: 'foreign', paths: ['/f'], plugins: [{ name: 'guard' }] }), plugin('guard')])
      await change('apply', own, { tags })
    })

    it('list the children that were added by hand, in a plan and in an export', async () => {
      expect(await change('plan', own, { tags })).to.deep.equal([])
      expect(await exported('?tags=team-a')).to.have.keys('config')
      await send('routes/r/plugins', { name: 'guard' })
      await send('services/s/routes', { name: 'extra', paths: ['/extra'], tags: ['hotfix'] })
      await send('upstreams/shop.pool/targets', { target: '127.0.0.1:81' })
      await send('consumers/ann/key-auth', { key: 'secret-key' })
      const children = [
        'plugin guard on route r',
        'route extra of service s',
        'target 127.0.0.1:81 of upstream shop.pool',
        'keyauth credential of consumer ann',
      ]
      const saying = (effect: string) =>
        children.map((child) => `${child} is missing the tag team-a, so ${effect}`)
      expect(messagesOf(await change('apply', own, { tags }))).to.eql(saying('the files do not manage it'))
      expect(messagesOf((await exported('?tags=team-a')).warnings)).to.eql(saying('it is not exported'))
      expect(await exported('')).to.have.keys('config')
      expect(messagesOf(await change('plan', own))).to.eql([])
    })

    it('are not raised for a child that the plan adopts', async () => {
      await send('routes/r/plugins', { name: 'guard' })
      expect(await change('plan', [...own, plugin('guard', onRoute)], { tags })).to.eql([])
    })

    it('list a plugin before many credentials, and count the rest @slow', async () => {
      for (let key = 0; key < 25; key++) await send('consumers/ann/key-auth', {})
      await send('routes/r/plugins', { name: 'guard' })
      const messages = messagesOf(await change('plan', own, { tags }))
      expect(messages).to.have.length(21)
      expect(messages[0]).to.include('plugin guard')
      expect(messages.at(-1)).to.equal('and 6 more without the tag team-a')
    })
  })

  describe('for a plan with tags', () => {
    const effectsOf = async (writes: readonly Write[], act: 'plan' | 'apply' = 'plan') =>
      (await change(act, writes, { tags: ['team-b'] }))
        .filter(({ code }) => code === 'outside-tags')
        .map(({ message }) => message.replace(', outside the tags', ''))

    beforeEach(() =>
      store([
        service(),
        route({ name: 'payments', paths: ['/payments'], ...onService }),
        route({ name: 'shop', hosts: ['shop.test'], paths: ['/'], plugins: [{ name: 'guard' }] }),
        stream('tls', { name: 'db' }),
      ]),
    )

    it('list the routes that lose requests @slow', async () => {
      for (const fields of [
        { paths: ['/'], methods: ['GET'] },
        { paths: ['/payments'] },
        { paths: ['/payments/refunds'] },
        { paths: ['~/pay.*'] },
        { paths: null, expression: 'http.host == "b.test" && http.path ^= "/pay"' },
      ])
        expect(await effectsOf([route(fields)]), JSON.stringify(fields)).to.deep.equal([
          'can take requests from route payments',
        ])
      expect(await effectsOf([stream('tls')])).to.deep.equal(['can take requests from route db'])
      expect(await effectsOf([service({ enabled: false })])).to.deep.equal([
        'terminates all requests for route payments',
      ])
    })

    it('list the routes that gain a plugin', async () => {
      expect(await effectsOf([plugin('cors')])).to.deep.equal(['will run on routes payments and shop'])
      expect(await effectsOf([plugin('guard')])).to.deep.equal(['will run on route payments'])
    })

    it('are not raised for a team whose change affects only its own requests', async () => {
      const writes = [
        route({ paths: ['/', '/orders', '~/orders/\\d+', '~/$'], plugins: [{ name: 'guard' }] }),
        stream('tls', { name: 'queue', destinations: [{ port: 9444 }] }),
        consumer({ plugins: [{ name: 'guard' }] }),
        plugin('cors', { enabled: false }),
      ]
      expect(await effectsOf(writes)).to.deep.equal([])
    })

    it('report an effect only in the plan that causes it', async () => {
      const writes = [route({ paths: ['/payments/refunds'] }), plugin('cors')]
      expect(await effectsOf(writes, 'apply')).to.have.length(2)
      expect(await effectsOf(writes)).to.deep.equal([])
    })
  })
})
