import { expect } from 'chai'
import { DatastoreError } from '../../../../src/datastore/postgres/errors.ts'
import { CounterQueue } from '../../../../src/limits/counters/counter-queue.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

/** Counts four batches, of which the last three share a statement. Statements with `bad` fail. */
async function countBeside(sqlState: string) {
  const statements: string[] = []
  const queue = new CounterQueue({
    async countAll(requests) {
      const identifiers = requests.map(({ identifier }) => identifier)
      statements.push(identifiers.join())
      if (identifiers.includes('bad')) throw new DatastoreError('it failed', undefined, sqlState)
      return requests.map(() => ({ granted: 1, used: [], leftMs: [] }))
    },
    isUnreachable: () => false,
    clock: new ManualClock(),
  })
  const counting = ['a', 'b', 'bad', 'c'].map((identifier) =>
    queue.count([{ table: 'windows', api: 'shop', identifier, limits: [], wanted: 1, forced: 0 }]),
  )
  const counted = (await Promise.allSettled(counting)).map(({ status }) => status === 'fulfilled')
  return { counted, statements }
}

describe('the queue of counters', () => {
  it('still counts the valid batches that shared a statement with an invalid one', async () => {
    expect(await countBeside('22P05')).to.deep.equal({
      counted: [true, true, false, true],
      statements: ['a', 'b,bad,c', 'b', 'bad', 'c'],
    })
  })

  it('repeats no statement that has failed for another reason', async () => {
    expect(await countBeside('57014')).to.deep.equal({
      counted: [true, false, false, false],
      statements: ['a', 'b,bad,c'],
    })
  })
})
