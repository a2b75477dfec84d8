import { expect } from 'chai'
import { DummyDriver, Kysely, PostgresAdapter, PostgresIntrospector, PostgresQueryCompiler } from 'kysely'
import { codeOf } from '../../../../src/base/errors.ts'
import { silentLogger } from '../../../../src/base/logs/logger.ts'
import type { Tables } from '../../../../src/datastore/postgres/tables.ts'
import { Replica } from '../../../../src/datastore/rows/replica.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

type Mode = 'well' | 'silent' | 'refuses'

/** A server that returns no rows for every statement, or does not respond. */
function server(mode: () => Mode): Kysely<Tables> {
  class Driver extends DummyDriver {
    override async acquireConnection() {
      return {
        async executeQuery() {
          if (mode() === 'refuses') throw new Error('role "root" does not exist')
          return mode() === 'silent' ? new Promise<never>(() => {}) : { rows: [] }
        },
        streamQuery: () => expect.fail(),
      }
    }
  }
  return new Kysely({
    dialect: {
      createAdapter: () => new PostgresAdapter(),
      createDriver: () => new Driver(),
      createIntrospector: (db) => new PostgresIntrospector(db),
      createQueryCompiler: () => new PostgresQueryCompiler(),
    },
  })
}

describe('the read replica', () => {
  const make = (first: Mode) => {
    const state = { mode: first }
    const clock = new ManualClock()
    const lines: string[] = []
    const logger = {
      ...silentLogger,
      warn: (line: string) => void lines.push(line),
      info: (line: string) => void lines.push(line),
    }
    const database = { primary: server(() => 'well'), replica: server(() => state.mode) }
    const replica = new Replica({ database, clock, logger })
    const settled = () => new Promise((resolve) => setImmediate(resolve))
    /** Returns the server that serves a lookup, and the time that it takes. */
    const look = async () => {
      const startMs = clock.monotonic()
      let by = ''
      const answer = replica.read(async (connections) => {
        by = connections === database.replica ? 'replica' : 'primary'
        await connections.selectFrom('events' as never).execute()
      })
      let isDone = false
      void answer.then(() => {
        isDone = true
      })
      for (await settled(); !isDone; await settled()) clock.advance(100)
      await settled()
      return `${by} ${clock.monotonic() - startMs}`
    }
    /** Resolves with the server that responded, or with the code of the error. */
    const lookAlone = () =>
      replica
        .readReplicaOnly(async (connections) => (connections === database.replica ? 'replica' : 'primary'))
        .catch(codeOf)
    return { state, clock, lines, look, lookAlone }
  }

  it('is used after its first response', async () => {
    const { look, lines } = make('well')
    expect([await look(), await look()]).to.deep.equal(['primary 0', 'replica 0'])
    expect(lines).to.deep.equal([])
  })

  it('delays one lookup when it stops responding, is logged, and is used again later', async () => {
    const { state, clock, look, lines } = make('well')
    await look()
    state.mode = 'silent'
    expect([await look(), await look(), await look()]).to.deep.equal([
      'primary 1000',
      'primary 0',
      'primary 0',
    ])
    expect(lines).to.deep.equal(['read replica not used: it does not answer'])
    state.mode = 'well'
    clock.advance(10_000)
    expect([await look(), await look()]).to.deep.equal(['primary 0', 'replica 0'])
    expect(lines.at(-1)).to.equal('read replica used again')
  })

  it('serves the very first lookup if the primary is unreachable', async () => {
    expect(await make('well').lookAlone()).to.equal('replica')
  })

  it('holds up lookups for one second at most if both it and the primary are unresponsive', async () => {
    const { clock, lookAlone } = make('silent')
    const first = lookAlone()
    clock.advance(1000)
    expect([await first, await lookAlone()]).to.deep.equal(['datastore-away', 'datastore-away'])
  })

  it('delays no lookup if it never responds, and is logged once', async () => {
    const { clock, look, lines } = make('refuses')
    for (let i = 0; i < 3; i++) {
      expect(await look()).to.equal('primary 0')
      clock.advance(10_000)
    }
    expect(lines).to.have.length(1)
  })
})
