import { expect } from 'chai'
import type { Row } from '../../../../../src/base/json.ts'
import type { PluginRow, ServiceRow } from '../../../../../src/model/entity-rows.ts'
import { PluginScopes, selectPlugins } from '../../../../../src/proxy/routing/plans/plugin-scopes.ts'

const route = { id: 'r' }
const service = { id: 's' } as ServiceRow

describe('configurations of one plugin', () => {
  /** The first is the most specific. */
  const scopes: readonly Row[] = [
    { route: 'r', service: 's', consumer: 'c' },
    { route: 'r', consumer: 'c' },
    { service: 's', consumer: 'c' },
    { route: 'r', service: 's' },
    { consumer: 'c' },
    { route: 'r' },
    { service: 's' },
    {},
  ]
  const rows = scopes.map((scope, i) => ({ id: String(i), name: 'p', enabled: true, ...scope }) as PluginRow)

  it('apply in the order of Kong, and only one does', () => {
    for (const i of rows.keys()) {
      const left = rows.slice(i)
      expect(selectPlugins(left.toReversed(), route, service)).deep.equal([rows[i]])
      const disabled = left.map((row, j) => (j === 0 ? { ...row, enabled: false } : row))
      expect(selectPlugins(disabled, route, service)).deep.equal(rows.slice(i + 1, i + 2))
    }
  })

  it('do not apply to other routes and services, nor to requests without a route or service', () => {
    const globals = rows.filter((row) => !row.route && !row.service)
    expect(selectPlugins(rows, { id: 'x' }, { ...service, id: 'y' })).deep.equal([rows[4]])
    expect(selectPlugins(globals, null, null)).deep.equal([rows[4]])
    expect(selectPlugins(rows.slice(5), null, null)).deep.equal([rows[7]])
  })
})

describe('PluginScopes', () => {
  it('returns the same list until a row in it changes', () => {
    const plugins = new PluginScopes(2)
    plugins.insert({ id: '1', service: 's' } as PluginRow)
    plugins.insert({ id: '2', route: 'r', service: 's' } as PluginRow)
    const ofService = plugins.list('s')
    plugins.insert({ id: '3', route: 'r' } as PluginRow)
    plugins.insert({ id: '4' } as PluginRow)
    expect(plugins.list('s')).equal(ofService)
    expect(plugins.list('r').map(({ id }) => id)).deep.equal(['2', '3'])
    plugins.insert({ id: '1', route: 'r' } as PluginRow)
    expect(plugins.list('s')).deep.equal([])
    for (const id of ['1', '2', '3']) plugins.remove(id)
    expect(plugins.list('r')).deep.equal([])
    expect(plugins.list('').map(({ id }) => id)).deep.equal(['4'])
    expect(plugins.size).equal(1)
  })
})
