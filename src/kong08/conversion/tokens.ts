// Copies the OAuth tokens of Kong 0.8 APIs to the converted services. Configuration files contain no tokens,
// as there can be very many.
import type { Json, Row } from '../../base/json.ts'
import type { StoreTransaction } from '../../datastore/rows/store.ts'
import { gatewayTables, tableOf } from '../../model/stored.ts'
import type { Table } from '../../model/tables/define.ts'
import { oauth2Credentials } from '../../plugins/shipped/oauth2/oauth2-credentials.ts'
import { oauth2Tokens } from '../../plugins/shipped/oauth2/oauth2-tokens.ts'
import { api } from '../entities/api.ts'
import { oauth2Credential } from '../plugins/oauth2-credential.ts'
import { oauth2Token } from '../plugins/oauth2-token.ts'

type Ids = ReadonlyMap<Json | undefined, Json | undefined>

/** Rows per statement. */
const pageRows = 1000

/**
 * Copies the tokens of the applications and services that this or an earlier transaction has converted.
 * @returns  the number of copied tokens
 */
export async function copyTokens(rows: StoreTransaction): Promise<number> {
  const table = tableOf(oauth2Tokens)
  const known = await idsBy('access_token', rows, table)
  const clients = await idsBy('client_id', rows, tableOf(oauth2Credentials), oauth2Credential)
  const serviceIds = await idsBy('name', rows, gatewayTables.services, api)
  let copied = 0
  for await (const page of pagesOf(rows, oauth2Token)) {
    const tokens = page.flatMap(({ api_id, credential_id, created_at, ...token }): Row[] => {
      const [credential, service] = [clients.get(credential_id), api_id ? serviceIds.get(api_id) : null]
      if (known.has(token.access_token) || credential === undefined || service === undefined) return []
      return [{ ...token, credential, service, created_at: Math.floor(Number(created_at) / 1000) }]
    })
    copied += (await rows.insertMany(table, tokens)).length
  }
  return copied
}

/** Returns ids by the value of a field, or by the id of the row of `old` that has the same value. */
async function idsBy(field: string, rows: StoreTransaction, entity: Table, old?: Table): Promise<Ids> {
  const ids = new Map<Json | undefined, Json | undefined>()
  for await (const page of pagesOf(rows, entity)) for (const row of page) ids.set(row[field], row.id)
  if (!old) return ids
  const pairs = new Map<Json | undefined, Json | undefined>()
  for await (const page of pagesOf(rows, old)) for (const row of page) pairs.set(row.id, ids.get(row[field]))
  return pairs
}

async function* pagesOf(rows: StoreTransaction, entity: Table): AsyncGenerator<readonly Row[]> {
  for (let after: string | null = null; ; ) {
    const page: readonly Row[] = await rows.listById(entity, { after, size: pageRows })
    if (page.length > 0) yield page
    if (page.length < pageRows) return
    after = page.at(-1)?.id as string
  }
}
