import { expect } from 'chai'
import { RpcProtocol } from '../../../src/base/rpc/errors.ts'
import { WriteRefused } from '../../../src/hybrid/errors.ts'
import { OfferedTables } from '../../../src/hybrid/offered-tables.ts'
import type { Table } from '../../../src/model/tables/define.ts'
import { windowsTable } from '../../../src/plugins/kit/limits/window-batch.ts'

describe('the tables that a data plane may use', () => {
  const table = (name: string, columns: string[], more = {}) =>
    ({
      name,
      fields: Object.fromEntries(columns.map((column) => [column, {}])),
      lookups: [],
      ...more,
    }) as unknown as Table
  const byHost = { prefix: 'services_host', by: ['host'] }
  const services = table('services', ['id', 'name', 'host'], { lookups: [byHost] })
  const tokens = table('tokens', ['id', 'value'], { logged: false })
  const secrets = table('secrets', ['id'], { logged: false })
  const counts = table('counts', ['api_id', 'identifier', 'windows', 'used'], { logged: false })
  const entities = [services, tokens, secrets, counts]
  const offered = new OfferedTables({ entities: () => entities, mayWrite: (one) => one === tokens })

  it('are readable if the event log covers them or the data plane may write them', () => {
    expect(offered.logged('services')).to.equal(services)
    expect(offered.readable('services', ['id', 'host'])).to.equal(services)
    expect(offered.readable('tokens', ['value'])).to.equal(tokens)
    for (const name of ['tokens', 'secrets', 'pg_authid'])
      expect(() => offered.logged(name)).to.throw(RpcProtocol)
    for (const name of ['secrets', 'pg_authid'])
      expect(() => offered.readable(name, [])).to.throw(RpcProtocol)
  })

  it('are not writable if they hold configuration', () => {
    expect(offered.writable('tokens', { id: 1 }, { value: 2 })).to.equal(tokens)
    for (const name of ['services', 'pg_authid']) expect(() => offered.writable(name)).to.throw(WriteRefused)
  })

  it('have only their declared columns', () => {
    for (const column of ['xmin', 'constructor', '']) {
      expect(() => offered.logged('services', ['id', column])).to.throw(RpcProtocol, 'no column')
      expect(() => offered.writable('tokens', { id: 1 }, { [column]: 2 })).to.throw(RpcProtocol, 'no column')
    }
  })

  it('can be used for counting only if they are counter tables', () => {
    for (const name of ['counts', windowsTable]) expect(() => offered.requireCounters(name)).to.not.throw()
    for (const name of ['tokens', 'pg_sleep'])
      expect(() => offered.requireCounters(name)).to.throw(RpcProtocol)
  })

  it('are searched only by their lookups, their id and their name', () => {
    const columnsOf = (prefix: string) => offered.lookup(services, prefix).by
    expect(['services_host', 'services_id', 'services_named'].flatMap(columnsOf)).to.deep.equal([
      'host',
      'id',
      'name',
    ])
    for (const prefix of ['tokens_named', 'services_id'])
      expect(() => offered.lookup(tokens, prefix)).to.throw(RpcProtocol)
  })
})
