// Lists with `search` and `sort`, and the counts of tags.

import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { record } from '../../../src/model/fields.ts'
import { figuresOf } from '../../../src/proxy/stats/traffic-counts.ts'
import { standaloneAdminOptions } from '../../../src/testing/standalone-admin.ts'
import { type GatewayAdmin, startGatewayAdminOnPostgres } from '../../support/admin/gateway-admin.ts'
import { withShippedEntities } from '../../support/model/shipped-entities.ts'
import { certificate, certificateKey } from '../../support/network/certificate.ts'

const uuid = (n: number) => `0000000${n}-0000-4000-8000-000000000000`

describe('search in lists', () => {
  let admin: GatewayAdmin
  const ask = async (path: string, body?: JsonObject) => {
    const init = body && {
      method: 'POST',
      body: JSON.stringify(body),
      headers: { 'content-type': 'application/json' },
    }
    const response = await fetch(admin.origin + path, init)
    // biome-ignore lint/suspicious/noExplicitAny: a test knows what it asked for
    return { status: response.status, body: (await response.json()) as any }
  }
  const names = async (path: string) =>
    (await ask(path)).body.data.map((row: JsonObject) => row.name ?? row.username ?? row.snis ?? null)

  before(async () => {
    const traffic = (n: number, errors: number, rejected: number) => ({
      id: uuid(n),
      service: n === 1 ? uuid(7) : null,
      rejections: { count: rejected, requests: 100 },
      ...figuresOf([errors, 0, 100], []),
      requests_per_s: 1,
    })
    const routeTraffic = async () => ({
      data: [traffic(3, 50, 10), traffic(9, 2, 0), traffic(2, 1, 90), traffic(1, 0, 5)],
      unanswered: [],
    })
    const plugins = withShippedEntities([{ name: 'greeter', fields: { config: record({}) } }])
    admin = await startGatewayAdminOnPostgres({
      plugins,
      activity: { ...standaloneAdminOptions.activity, routeTraffic },
    })
    for (const [path, row] of [
      ['/services', { id: uuid(7), name: 'billing', host: 'billing.test' }],
      ['/services', { name: 'archive', url: 'https://[2001:db8::7]:8443/v2' }],
      [
        '/services/billing/routes',
        { id: uuid(1), name: 'invoices', paths: ['/v1/Invoices'], tags: ['shop', 'old'] },
      ],
      ['/routes', { id: uuid(2), name: 'orders', hosts: ['shop.test'], paths: ['/cart'], tags: ['shop'] }],
      ['/routes', { id: uuid(3), name: 'stock', paths: ['/v1/100%25_off'] }],
      ['/routes', { id: uuid(4), paths: ['/unnamed'] }],
      ['/routes/orders/plugins', { name: 'greeter' }],
      ['/plugins', { name: 'greeter' }],
      ['/consumers', { username: 'Ärger' }],
      ['/consumers/%C3%84rger/key-auth', { key: 'hidden-key' }],
      ['/certificates', { cert: certificate, key: certificateKey, snis: ['www.shop.test'] }],
      ['/upstreams', { name: 'pool' }],
      ['/upstreams/pool/targets', { target: '192.0.2.7:80' }],
    ] as const)
      expect((await ask(path, row)).status, path).to.equal(201)
  })
  after(() => admin.stop())

  for (const [path, found] of [
    ['/routes?search=', ['invoices', 'orders', 'stock', null]],
    ['/routes?sort=-name', ['stock', 'orders', 'invoices', null]],
    ['/routes?search=V1+invoi', ['invoices']],
    ['/routes?search=shop', ['invoices', 'orders']],
    ['/routes?search=billing', ['invoices']],
    ['/routes?search=%25', ['stock']],
    ['/routes?search=00000002', ['orders']],
    ['/routes?search=4000', []],
    ['/routes?search=&tags=shop,old', ['invoices']],
    ['/services/billing/routes?search=&tags=shop', ['invoices']],
    [`/routes?search=&id=${uuid(3)},${uuid(1)}`, ['invoices', 'stock']],
    ['/routes?search=&id=', []],
    ['/routes?search=o&service=null', ['orders', 'stock']],
    ['/routes?sort=traffic', ['stock', 'orders', 'invoices', null]],
    ['/routes?search=&errors=1', ['stock']],
    ['/routes?sort=rejected', ['orders', 'stock', 'invoices', null]],
    ['/routes?search=&rejected=5', ['orders', 'stock']],
    ['/routes?search=&rejected=0&errors=1', ['stock']],
    ['/routes?search=shop.test/cart', ['orders']],
    ['/services?sort=rejected', ['billing', 'archive']],
    ['/services?search=&rejected=4.5', ['billing']],
    ['/services?search=billing.test:80', ['billing']],
    ['/services?search=http://billing.test/', ['billing']],
    ['/services?search=billing.test:8443', []],
    ['/services?search=https://[2001:db8::7]:8443/v2', ['archive']],
    ['/plugins?search=orders', ['greeter']],
    ['/certificates?search=www.shop', [['www.shop.test']]],
    ['/upstreams?search=192.0.2.7', ['pool']],
    ['/consumers?search=%C3%84RGER', ['Ärger']],
    ['/key-auths?search=hidden', []],
    ['/oauth2_tokens?search=any', []],
    ['/sessions?search=any', []],
  ] as const) {
    it(`finds ${found.length} rows for ${path}`, async () => expect(await names(path)).to.deep.equal(found))
  }

  it('counts all matches, and links each page to the next', async () => {
    const first = (await ask('/routes?sort=name&size=3')).body
    expect(first).to.include({ total: 4, offset: '3' })
    expect((await ask(first.next)).body).to.deep.include({ total: 4, next: null })
    expect(await names(first.next)).to.deep.equal([null])
    expect((await ask('/routes?search=&offset=50')).body).to.deep.equal({ data: [], total: 4, next: null })
  })

  it("leaves Kong's lists as they are without search and sort", async () => {
    const { body } = await ask('/routes?service=anything')
    expect([body.data.length, body.total]).to.deep.equal([4, undefined])
  })

  it('reports an invalid parameter by name', async () => {
    for (const [query, name] of [
      ['sort=key', 'sort'],
      ['search=%00', 'search'],
      [`search=${'a+'.repeat(11)}`, 'search'],
      ['search=&offset=-1', 'offset'],
      ['search=&service=billing', 'service'],
      ['search=&errors=many', 'errors'],
      ['search=&rejected=', 'rejected'],
    ] as const) {
      const { status, body } = await ask(`/routes?${query}`)
      expect(status, query).to.equal(400)
      expect(body.message).to.include(name)
    }
  })

  it('counts the rows with each tag', async () => {
    const data = [
      { tag: 'shop', rows: 2 },
      { tag: 'old', rows: 1 },
    ]
    expect((await ask('/tag-counts/routes')).body).to.deep.equal({ total: 4, data })
    expect((await ask('/tag-counts/nodes')).status).to.equal(404)
  })
})
