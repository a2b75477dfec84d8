// A Postgres without tables, so that each gateway and each version runs on its own migrations.
import { readFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { durable, testServer } from '../../support/datastore/postgres.ts'
import type { DatastoreAddress } from '../../support/node/node-process.ts'

export interface EmptyPostgres {
  readonly address: DatastoreAddress
  /** The process id of the postmaster. */
  readonly pid: number
  readonly pool: pg.Pool
}

/** The server flushes each commit to the disk of the temporary directory. */
export async function startEmptyPostgres(releases: AsyncDisposableStack): Promise<EmptyPostgres> {
  const server = await testServer({ ...durable, shared_buffers: '128MB' }, tmpdir())
  releases.defer(() => server.remove())
  const { host, port, user, password, dir } = server
  const address = { host, port, user, password, database: 'postgres' }
  const pool = new pg.Pool({ ...address, max: 1 }).on('error', () => {})
  releases.defer(() => pool.end())
  const pid = Number.parseInt(await readFile(join(dir, 'data', 'postmaster.pid'), 'utf8'), 10)
  return { address, pid, pool }
}
