// The released version 0.4.0 and this one: 0.4.0 has no Admin API users.
import { expect } from 'chai'
import { addUser, adminClientOf, emergencyToken, withUsers } from '../../support/admin/users.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { checkOutRelease, releases } from '../../support/node/released-checkout.ts'

describe('Admin API users in a cluster with version 0.4.0', () => {
  const resources = new AsyncDisposableStack()
  let group: NodeGroup
  let older: NodeProcess
  let current: NodeProcess

  before(async function () {
    const release = resources.adopt(await checkOutRelease(this, releases['0.4.0']), (made) => made.remove())
    group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    await group.database.query('drop schema public cascade; create schema public')
    older = await NodeProcess.prepare(group.database, { cluster: patientCluster }, { checkout: release.dir })
    group.nodes.push(older)
    await older.launch()
    await group.database.query(`
      grant all on all tables in schema public to pg_signal_backend;
      grant select on all tables in schema public to pg_read_all_settings;
      grant all on nodes, gateway_consumers to pg_read_all_stats`)
    current = await group.start(withUsers)
  })
  after(() => resources.disposeAsync())

  it('need no new Postgres grant for nodes and backups, and are not readable by roles that have only some tables', async () => {
    const rightsOf = async (role: string) => {
      const query = `select has_table_privilege($1, 'gateway_rbac_users', 'select') as table,
        has_table_privilege($1, 'administrators', 'select') as view,
        has_table_privilege($1, 'gateway_rbac_users', 'insert') as writes`
      return (await group.database.query(query, [role]))[0]
    }
    expect(await rightsOf('pg_signal_backend')).to.deep.equal({ table: true, view: true, writes: true })
    expect(await rightsOf('pg_read_all_settings')).to.deep.equal({ table: true, view: true, writes: false })
    expect(await rightsOf('pg_read_all_stats')).to.deep.equal({ table: false, view: false, writes: false })
  })

  it('cannot be created while a 0.4.0 node is registered, and keep it from starting until the last user is deleted', async () => {
    const root = adminClientOf(current, emergencyToken)
    expect((await root('POST /rbac/users', { name: 'anna' })).text).to.include('cannot serve a user')
    older.signal('SIGTERM')
    await older.ended()
    await addUser(current, 'anna', 'admin')
    expect(await older.launch().catch(String)).to.include('requires troop 0.5.0')
    await root('DELETE /rbac/users/anna')
    await older.launch()
    expect((await root('POST /consumers', { username: 'both' })).headers.get('x-troop-applied')).to.equal(
      '2/2',
    )
  })
})
