// Reads the change log backwards, one transaction at a time.
import { expect } from 'chai'
import { readTransactions, type TransactionRequest } from '../../../src/admin/history/transaction-search.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { signInActor } from '../../../src/reports/users.ts'
import { patientDatabase } from '../../support/admin/gateway-admin.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { openDatabase } from '../../support/event-log/log.ts'

describe('transactions of the log', () => {
  let test: TestDatabase
  let database: Database
  /** The head of the log (its newest position) before the writes. */
  let base: number

  before(async () => {
    test = await testDatabase()
    database = openDatabase(test, patientDatabase)
    base = Number((await test.query('select max(position) as head from events'))[0].head)
    for (const [actor, names] of [
      ['ann', ['a1']],
      ['bob', ['b1', 'Say "hi"', 'b3']],
      ['ann', ['c1']],
    ] as const)
      await test.query(
        `insert into gateway_consumers (username) select unnest($1::text[]) where set_config('troop.actor', $2, true) = $2`,
        [names, actor],
      )
    await test.query(
      `insert into gateway_keyauth_credentials (consumer, key) select id, 'hidden' from gateway_consumers where username = 'c1'`,
    )
  })
  after(async () => {
    await database.stop()
    await test.drop()
  })

  /** Returns first, matching and last position of each, counted from `base`. */
  const read = async (request: Partial<TransactionRequest>, searchedMax?: number) => {
    const all = { before: undefined, size: 4, words: [], actor: undefined, ...request }
    const { transactions, before } = await readTransactions(database, all, searchedMax)
    const found = transactions.map(({ position, event }) =>
      [event.first, event.position, position].map((one) => one - base),
    )
    return { found, before: before === null ? null : before - base }
  }

  it('are listed newest first, each once', async () => {
    const found = [
      [6, 6, 6],
      [5, 5, 5],
      [2, 2, 4],
      [1, 1, 1],
    ]
    expect(await read({})).to.deep.equal({ found, before: 1 })
  })

  it('include the entire transaction that contains `before`', async () => {
    expect(await read({ before: base + 4, size: 1 })).to.deep.equal({ found: [[2, 2, 4]], before: 2 })
  })

  it('are found by names and authors in any letter case, and not by secrets', async () => {
    expect(await read({ words: ['"HI"', 'say'] })).to.deep.equal({ found: [[2, 3, 4]], before: null })
    expect((await read({ actor: 'ANN' })).found.map(([first]) => first)).to.deep.equal([5, 1])
    expect((await read({ words: ['hidden'] })).found).to.deep.equal([])
  })

  it('are neither repeated nor skipped if a search ends within a transaction', async () => {
    const firsts: number[] = []
    let before: number | null | undefined
    while (before !== null) {
      const page = await read(
        { before: before === undefined ? undefined : before + base, words: ['gateway_consumers'] },
        3,
      )
      firsts.push(...page.found.map(([first]) => first as number))
      before = page.before
    }
    expect(firsts).to.deep.equal([5, 2, 1])
  })

  it('can leave out sign-ins and their expiry, but no other change of users', async () => {
    const insert = (name: string, subject: string) =>
      `insert into gateway_rbac_users (id, name, token_hash, enabled, roles, created_at, updated_at, issuer, subject)
       values (gen_random_uuid(), '${name}', '${name}', true, '[]', 0, 0, ${subject}, ${subject})`
    const remove = (name: string) => `delete from gateway_rbac_users where name = '${name}'`
    for (const [actor, statement] of [
      [signInActor, insert('oidc:ann', `'1'`)],
      [signInActor, insert('oidc:kim', `'2'`)],
      ['root', insert('job', 'null')],
      ['root', remove('oidc:kim')],
      ['expiry', remove('job')],
      ['expiry', remove('oidc:ann')],
    ])
      await test.query(
        `do $$ begin perform set_config('troop.actor', '${actor}', true); ${statement}; end $$`,
      )
    const firsts = async (hidesSignIns: boolean) =>
      (await read({ hidesSignIns })).found.map(([first]) => first)
    expect(await firsts(false)).to.deep.equal([12, 11, 10, 9])
    expect(await firsts(true)).to.deep.equal([11, 10, 9, 6])
  })
})
