// Detects whether a connection pooler runs in transaction mode or in session mode.
import { type Kysely, sql } from 'kysely'
import type { PostgresSession } from './session.ts'
import type { Tables } from './tables.ts'

/**
 * Other clients of the pooler can hide the sharing in one round, by taking and returning sessions. A node
 * that starts does that several times in a row. Only a pooler in session mode costs all rounds, once for each
 * listener.
 */
const rounds = 10

/**
 * Returns true if a connection does not keep its session of the server between transactions. A pooler that
 * prefers the session used last gives the same one to two connections. A pooler that rotates its sessions
 * gives two of them to one connection.
 *
 * @param probe  a new connection, which is opened and closed here
 * @param other  uses other connections to the same pooler
 */
export async function probeSharing(probe: PostgresSession, other: Kysely<Tables>): Promise<boolean> {
  const query = 'select pg_backend_pid() as pid'
  const ownPid = async () => (await probe.query(query)).rows[0]?.pid
  const otherPid = async () => (await sql.raw<{ pid: number }>(query).execute(other)).rows[0]?.pid
  try {
    await probe.connect()
    const first = await ownPid()
    for (let round = 0; round < rounds; round++) {
      // The probe queries twice in a row. If it alternated with `other`, each could keep one of two rotating
      // sessions.
      if ((await ownPid()) !== first || (await ownPid()) !== first) return true
      if ((await otherPid()) === first) return true
    }
    return false
  } finally {
    void probe.close()
  }
}
