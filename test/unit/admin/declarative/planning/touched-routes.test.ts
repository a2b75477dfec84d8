import { expect } from 'chai'
import type { Change } from '../../../../../src/admin/declarative/planning/plan.ts'
import { touchedRoutes } from '../../../../../src/admin/declarative/planning/touched-routes.ts'
import type { Row } from '../../../../../src/base/json.ts'

describe('the routes that a plan touches', () => {
  const shop = { id: 'shop', host: 'pool' }
  const cart = { id: 'cart', service: 'shop' }
  const rows: Readonly<Record<string, readonly Row[]>> = {
    upstreams: [{ id: 'upstream', name: 'pool' }],
    services: [shop, { id: 'blog', host: 'blog.test' }],
    routes: [
      cart,
      { id: 'pay', service: 'shop' },
      { id: 'posts', service: 'blog' },
      { id: 'bare', service: null },
    ],
  }
  const touchedBy = (kind: string, change: Partial<Change>) =>
    touchedRoutes({
      changes: [{ action: 'update', kind, label: '', fields: [], ...change }],
      rowsOf: (kind) => (rows[kind] ?? []).map((row) => ({ row })),
    }).map(({ id, action }) => (action ? `${action} ${id}` : id))

  it('are the changed routes, and a route with a new id counts as deleted and created', () => {
    expect(touchedBy('routes', { before: cart, after: cart })).to.deep.equal(['update cart'])
    const replaced = { before: { id: 'old' }, after: cart }
    expect(touchedBy('routes', replaced)).to.deep.equal(['delete old', 'create cart'])
  })

  it('are the routes of a changed service, which lose their requests if it is disabled', () => {
    const change = { before: shop, after: shop }
    expect(touchedBy('services', { ...change, fields: ['port'] })).to.deep.equal(['cart', 'pay'])
    expect(touchedBy('services', { ...change, fields: ['enabled'] })).to.deep.equal([
      'update cart',
      'update pay',
    ])
  })

  it('are the routes that lead to a changed target or a deleted upstream', () => {
    expect(touchedBy('targets', { after: { upstream: 'upstream' } })).to.deep.equal(['cart', 'pay'])
    expect(touchedBy('upstreams', { before: { name: 'blog.test' } })).to.deep.equal(['posts'])
  })

  it('are the old and the new route of a moved plugin', () => {
    const moved = { before: { route: 'cart', service: null }, after: { route: null, service: 'blog' } }
    expect(touchedBy('plugins', moved)).to.deep.equal(['cart', 'posts'])
  })

  it('are all routes for a global plugin or a credential', () => {
    const all = ['cart', 'pay', 'posts', 'bare']
    expect(touchedBy('plugins', { after: { route: null, service: null } })).to.deep.equal(all)
    expect(touchedBy('keyauth_credentials', { before: { consumer: 'ann' } })).to.deep.equal(all)
  })
})
