// The callers: their rows in the database of Troop or Kong, and the credentials that they send.
import { hash } from 'node:crypto'
import type pg from 'pg'
import type { JsonObject } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { insertWithoutEvents } from '../../support/datastore/insert-without-events.ts'
import { type Columns, idIn, insertNumbered } from '../../support/datastore/numbered-rows.ts'
import { signedToken } from '../../support/plugins/token.ts'

export type Auth = 'key-auth' | 'jwt' | 'oauth2'

interface Method {
  readonly config: JsonObject
  readonly tables: Readonly<Record<string, Columns>>
  /** Returns the header line that authenticates a caller. */
  credentialOf(caller: number): string
}

export const allowedGroup = 'customers'

const consumer = idIn('consumers')

/** `secretOf` returns the same string. */
const secret = 'md5(i::text)'
const secretOf = (caller: number) => hash('md5', String(caller))

export const methods: Readonly<Record<Auth, Method>> = {
  'key-auth': {
    config: {},
    tables: { keyauth_credentials: { consumer, key: secret } },
    credentialOf: (caller) => `apikey: ${secretOf(caller)}`,
  },
  jwt: {
    config: {},
    tables: { jwt_secrets: { consumer, key: `'issuer-' || i`, secret, algorithm: `'HS256'` } },
    credentialOf: (caller) =>
      `authorization: Bearer ${signedToken({ iss: `issuer-${caller}` }, secretOf(caller))}`,
  },
  oauth2: {
    config: { enable_client_credentials: true, global_credentials: true },
    tables: {
      oauth2_credentials: {
        consumer,
        name: `'app-' || i`,
        client_id: `md5('client' || i)`,
        client_secret: `md5('secret' || i)`,
        client_type: `'confidential'`,
        hash_secret: 'false',
      },
      oauth2_tokens: {
        credential: idIn('oauth2_credentials'),
        access_token: secret,
        token_type: `'bearer'`,
        expires_in: '0',
      },
    },
    credentialOf: (caller) => `authorization: Bearer ${secretOf(caller)}`,
  },
}

/** @param pool  has one connection. No gateway may run yet. */
export async function addCallers(
  pool: pg.Pool,
  schema: 'troop' | 'kong',
  auth: Auth,
  count: number,
): Promise<void> {
  const tables = {
    consumers: { username: `'caller-' || i` },
    acls: { consumer, group: `'${allowedGroup}'` },
    ...methods[auth].tables,
  }
  // Checking the foreign keys would double the time.
  await pool.query('set session_replication_role = replica')
  for (const [name, own] of Object.entries(tables)) {
    const columns = { id: idIn(name), ...own }
    const table = `gateway_${name}`
    if (schema === 'kong') await pool.query(insertNumbered(name, toKongColumns(columns), count))
    else await insertWithoutEvents(pool, table, () => pool.query(insertNumbered(table, columns, count)))
  }
  // Postgres would otherwise do both during the measurement.
  await pool.query('vacuum analyze')
  await pool.query('checkpoint')
}

function toKongColumns({ consumer, credential, ...others }: Columns): Columns {
  return {
    ...others,
    ...(consumer && { consumer_id: consumer }),
    ...(credential && { credential_id: credential }),
    ws_id: '(select id from workspaces)',
  }
}

/** Returns a source of callers from 1 to `count`, all equally likely. */
export function uniform(count: number): () => number {
  return () => 1 + Math.floor(systemRandom.fraction() * count)
}

/** Returns a source of callers in which caller n has a share of about 1/n, as in Zipf's law. */
export function zipf(count: number): () => number {
  return () => Math.floor((count + 1) ** systemRandom.fraction())
}
