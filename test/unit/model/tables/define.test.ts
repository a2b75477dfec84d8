import { expect } from 'chai'
import { commonFields, defineEntity, type Table } from '../../../../src/model/tables/define.ts'

describe('defineEntity', () => {
  const counts: Table = {
    name: 'counts',
    fields: { value: { type: 'number' }, over_at: { type: 'timestamp' } },
    lookups: [],
    logged: false,
    expires: 'over_at',
  }

  it('requires an id for rows in the event log, and an attribute for the expiry time', () => {
    expect(defineEntity(counts)).to.equal(counts)
    expect(() => defineEntity({ ...counts, logged: true })).to.throw(
      'entity counts: requires an id attribute',
    )
    const logged = { ...counts, fields: { ...counts.fields, ...commonFields }, logged: true }
    expect(defineEntity(logged)).to.equal(logged)
    expect(() => defineEntity({ ...counts, expires: 'end' })).to.throw('end is not one of its attributes')
  })
})
