import { expect } from 'chai'
import { UndecryptableRows } from '../../../src/base/undecryptable-rows.ts'

describe('the rows that could not be decrypted', () => {
  it('are reported once for each table and id, and again after they were forgotten', () => {
    const rows = new UndecryptableRows()
    let reports = 0
    rows.onNoted = () => reports++
    const row = { id: '1' }
    for (const table of ['a', 'a', 'b']) rows.note(table, row)
    rows.note('a', { key: 'without an id' })
    expect([reports, rows.all]).to.deep.equal([
      2,
      [
        { table: 'a', row },
        { table: 'b', row },
      ],
    ])
    rows.forget({ table: 'a', row })
    rows.note('a', row)
    expect([reports, rows.all.map(({ table }) => table)]).to.deep.equal([3, ['b', 'a']])
  })

  it('are tracked up to a limit of 100', () => {
    const rows = new UndecryptableRows()
    for (let id = 0; id < 200; id++) rows.note('a', { id })
    expect(rows.all).to.have.length(100)
  })
})
