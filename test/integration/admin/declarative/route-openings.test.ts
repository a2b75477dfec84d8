// A plan warns about "openings": routes through which requests can now bypass a security plugin. It warns
// about no other routes.
import { expect } from 'chai'
import { GatewayConfiguration } from '../../../../src/admin/declarative/configuration.ts'
import { systemClock as clock } from '../../../../src/base/clock.ts'
import { systemRandom as random } from '../../../../src/base/random.ts'
import { GatewayModel } from '../../../../src/model/model.ts'
import { uncheckedCapabilities as capabilities } from '../../../../src/model/row-needs.ts'
import { pluginTypes } from '../../../../src/node/host/plugins.ts'
import { gatewayPlugins } from '../../../../src/plugins/shipped/plugins.ts'
import {
  type ConfigurationReport,
  configurationRequest,
} from '../../../../src/reports/configuration-change.ts'
import { MemoryStore } from '../../../../src/testing/memory-store.ts'

const model = new GatewayModel({ plugins: pluginTypes(gatewayPlugins), clock, random })

/** A service with one route of the same name. */
function service(name: string, route: object, ...plugins: object[]) {
  return { name, host: 'h.test', routes: [{ name, ...route }], plugins }
}

const keyAuth = { name: 'key-auth' }
const ordersWith = (route: object) => service('orders', { paths: ['/orders'], ...route }, keyAuth)
const webWith = (route: object) => service('web', { paths: ['/'], ...route })
const itemsWith = (...plugins: object[]) => service('items', { paths: ['/orders/items'] }, ...plugins)
const itemsAt = (...paths: string[]) => service('items', { paths })
const [orders, web, items] = [ordersWith({}), webWith({}), itemsWith()]
const takes = (name: string, effect = 'lacks') =>
  `route ${name} can take requests from route orders, and ${effect} its key-auth`
const leaves = 'route orders can let requests fall through to route web, which lacks its key-auth'

/** The services that replace `orders` and `web`, and the warnings. */
const changes: Readonly<Record<string, readonly [readonly object[], ...string[]]>> = {
  'a longer path': [[orders, web, items], takes('items')],
  'a pattern': [[orders, web, itemsAt('~/\\w+/\\d+/items')], takes('items')],
  'an expression': [[orders, service('web', { expression: 'http.path ^= "/"' })], takes('web')],
  'a route that gains methods': [[orders, webWith({ methods: ['GET'] })], takes('web')],
  'a route that gains hosts': [[orders, webWith({ hosts: ['a.test'] })], takes('web')],
  'a deleted route': [[web], leaves],
  'a route narrowed to a method': [[ordersWith({ methods: ['GET'] }), web], leaves],
  'a route narrowed to a header': [[ordersWith({ headers: { version: ['2'] } }), web], leaves],
  'a route narrowed to a host': [[ordersWith({ hosts: ['a.test'] }), web], leaves],
  'a disabled service': [[{ ...orders, enabled: false }, web], leaves],
  'a route that moves to an open service': [
    [{ ...web, routes: orders.routes }],
    'route orders runs without its key-auth',
  ],
  'a guard with other settings': [
    [orders, itemsWith({ ...keyAuth, config: { run_on_preflight: false } })],
    takes('items', 'has different settings for'),
  ],
  'a further plugin beside an equal guard': [[orders, web, itemsWith(keyAuth, { name: 'basic-auth' })]],
  'an equal guard': [[orders, web, itemsWith(keyAuth)]],
  'a route that refuses all requests': [[orders, web, itemsWith({ name: 'request-termination' })]],
  'a shorter path, or a pattern elsewhere': [[orders, web, itemsAt('/ord', '~/items/\\d+')]],
  'a further path of a guarded route': [[ordersWith({ paths: ['/orders', '/carts'] }), web]],
  'a renamed route': [[ordersWith({ name: 'sales' }), web]],
  'a route of a disabled service': [[orders, web, { ...items, enabled: false }]],
  'a deleted route whose requests get 404': [[itemsAt('/items')]],
  'a deleted plugin, which the plan lists': [[{ ...orders, plugins: [] }, web]],
}

function request(services: readonly object[], tags: readonly string[] = []) {
  const text = JSON.stringify({ _format_version: '3.0', services })
  return configurationRequest.parse({ files: [{ name: 'kong.yml', text }], prune: tags.length === 0, tags })
}

function openingsIn({ errors, warnings }: ConfigurationReport): string[] {
  expect(errors).to.deep.equal([])
  return warnings.filter(({ code }) => code === 'route-opens').map(({ message }) => message)
}

describe("a plan's warnings about routes that bypass a security plugin", () => {
  let gateway: GatewayConfiguration
  const apply = async (...services: object[]) =>
    openingsIn((await gateway.apply(request(services), 'ann')).report)

  beforeEach(async () => {
    gateway = new GatewayConfiguration({ model, capabilities, clock, random, store: new MemoryStore() })
    expect(await apply(orders, web)).to.deep.equal([])
  })

  for (const [name, [services, ...expected]] of Object.entries(changes))
    it(`${expected.length > 0 ? 'include' : 'leave out'} ${name}`, async () => {
      expect(openingsIn(await gateway.plan(request(services)))).to.deep.equal(expected)
      expect(await apply(...services)).to.deep.equal(expected)
      expect(await apply(...services)).to.deep.equal([])
    })

  it('leave out requests that were unprotected before', async () => {
    await apply(orders, items)
    expect(
      await apply(orders, itemsAt('/orders/items', '/items'), service('one', { paths: ['/orders/items/1'] })),
    ).to.deep.equal([])
  })

  it('cover the hosts that two routes share, in any order', async () => {
    const guarded = ordersWith({ hosts: ['a.test', 'b.test'] })
    const at = (...hosts: string[]) => service('items', { paths: ['/orders/items'], hosts })
    await apply(guarded)
    expect(await apply(guarded, at('c.test'))).to.deep.equal([])
    expect(await apply(guarded, at('c.test', 'a.test'))).to.deep.equal([takes('items')])
  })

  it('leave out unprotected routes that overlap only each other', async () => {
    const twin = service('twin', { paths: ['/items'], headers: { version: ['2'] } })
    expect(await apply(orders, web, itemsAt('/items'), twin)).to.deep.equal([])
  })

  it('include a route that differs only in protocols, whatever its id', async () => {
    const guarded = ordersWith({ id: 'ffffffff-0000-4000-8000-000000000000', protocols: ['https'] })
    await apply(web)
    await apply(guarded)
    const twin = service('items', { id: '00000000-0000-4000-8000-000000000001', paths: ['/orders'] })
    expect(await apply(guarded, twin)).to.deep.equal([takes('items')])
  })

  it('include an identical route without the security plugin, at the latest when it is the only one left', async () => {
    const twin = service('web', { paths: ['/orders'] })
    expect([...(await apply(orders, twin)), ...(await apply(twin))]).not.to.deep.equal([])
  })

  it('include routes outside the selected tags, at the line of the entry', async () => {
    const { warnings } = await gateway.plan(request([items], ['team-b']))
    expect(warnings.at(-1)).to.include({ message: takes('items'), file: 'kong.yml', line: 1 })
  })

  it('do not reveal to a read-only token whether it has guessed a secret', async () => {
    const session = (secret: string) => ({ name: 'session', config: { secret } })
    const guess = async (secret: string, isMasked: boolean) =>
      openingsIn(await gateway.plan(request([itemsWith(session(secret))], ['team-b']), isMasked))
    await apply({ ...orders, plugins: [session('right')] })
    expect(await guess('wrong', false)).to.have.length(1)
    expect([await guess('wrong', true), await guess('right', true)]).to.deep.equal([[], []])
    expect(openingsIn(await gateway.plan(request([items], ['team-b']), true))).to.have.length(1)
  })

  const tooMany = 'too many routes overlap to compare them all'

  it('stop after 50 warnings, and report that @slow', async () => {
    const many = Array.from({ length: 60 }, (_, at) => service(`s${at}`, { paths: [`/orders/${at}/`] }))
    expect((await apply(orders, ...many)).slice(50)).to.deep.equal([tooMany])
  })

  it('report once that too many routes overlap @slow', async () => {
    const routes = (name: string) =>
      Array.from({ length: 450 }, (_, at) => ({ name: name + at, paths: ['/a'], headers: { id: [`${at}`] } }))
    await apply(orders, { ...web, routes: routes('old') })
    expect(await apply(orders, { ...web, routes: routes('new') })).to.deep.equal([tooMany])
  })
})
