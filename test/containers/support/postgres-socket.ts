// Forwards from the network of a sandbox to the Postgres of the tests: a Unix socket is reachable from every
// network.
import { once } from 'node:events'
import { connect, createServer, type Server } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import type { DatastoreAddress } from '../../support/node/node-process.ts'

/** Afterwards `dir` works as `postgres.host`, with the default port. */
export async function openPostgresSocket(dir: string, { host, port }: DatastoreAddress): Promise<Server> {
  const server = createServer((client) => pipeline(client, connect(port, host), client, () => {}))
  await once(server.listen(join(dir, '.s.PGSQL.5432')), 'listening')
  return server
}
