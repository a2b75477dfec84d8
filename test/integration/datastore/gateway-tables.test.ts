import { expect } from 'chai'
import { storedEntities } from '../../../src/plugins/shipped/plugins.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'

describe('tables of the gateway model', () => {
  let owned: TestDatabase
  beforeEach(async () => {
    owned = await testDatabase()
  })
  afterEach(() => owned.drop())

  it('have a column for each field', async () => {
    const columns = await owned.query(
      `select table_name as name, array_agg(column_name::text order by column_name::text collate "C") as columns
       from information_schema.columns where table_name like 'gateway_%' and table_name <> 'gateway_changes'
       group by table_name`,
    )
    const expected = storedEntities.map(({ name, fields }) => ({ name, columns: Object.keys(fields).sort() }))
    expect(columns).to.have.deep.members(expected)
  })

  it('are recorded in the change log', async () => {
    const found = await owned.query(
      `select tgrelid::regclass::text as name from pg_trigger where tgname = 'log_change'`,
    )
    const logged = storedEntities.filter((entity) => entity.logged !== false)
    expect(found.map(({ name }) => name)).to.include.members(logged.map(({ name }) => name))
  })

  it('have short conditions in their triggers, which Postgres copies for each cascading deletion', async () => {
    const long = await owned.query(
      'select tgrelid::regclass::text as name from pg_trigger group by name having sum(length(tgqual::text)) > 80000',
    )
    expect(long).to.deep.equal([])
  })

  const plugin = (columns: string, values: string) =>
    owned.query(`insert into gateway_plugins (name, protocols${columns}) values ('cors', '[]'${values})`)
  const refusal = (inserted: Promise<unknown>) =>
    inserted.then(
      () => expect.fail('it was accepted'),
      (error) => error.constraint,
    )

  it('report a duplicate plugin rather than its duplicate instance name', async () => {
    await plugin(', instance_name', `, 'a'`)
    expect(await refusal(plugin(', instance_name', `, 'a'`))).to.equal('gateway_plugins_once')
  })
})
