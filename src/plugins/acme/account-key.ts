// Finds the key of the cluster's account at the issuer.
import { createPrivateKey, type KeyObject } from 'node:crypto'
import type { Row } from '../../base/json.ts'
import { keys } from '../../model/entities/keys.ts'
import { gatewayTables, tableOf } from '../../model/stored.ts'
import type { JobRows, JobTools } from '../../plugin-api/plugin.ts'
import { acmeAccounts } from './acme-entities.ts'
import type { AcmeConfig } from './acme-fields.ts'
import { makeKey } from './signing.ts'

export async function accountKey(tools: JobTools, { account_key, api_uri }: AcmeConfig): Promise<KeyObject> {
  const { value } = await tools.transact('account', (rows) =>
    account_key ? configuredKey(rows, account_key, tools) : ownKey(rows, String(api_uri)),
  )
  return value
}

async function ownKey(rows: JobRows, api_uri: string): Promise<KeyObject> {
  const table = tableOf(acmeAccounts)
  const stored = await rows.read(table, { api_uri })
  const { key } = stored ?? (await rows.insert(table, { api_uri, key: await makeKey() }))
  return createPrivateKey(String(key))
}

async function configuredKey(
  rows: JobRows,
  { key_id, key_set }: NonNullable<AcmeConfig['account_key']>,
  { vaults }: JobTools,
): Promise<KeyObject> {
  const set = key_set ? await rows.read(gatewayTables.key_sets, { name: key_set }) : undefined
  if (set === null) throw new Error(`account_key: there is no key set ${key_set}`)
  const row = await rows.read(gatewayTables.keys, { kid: key_id, set: set ? String(set.id) : null })
  if (!row) throw new Error(`account_key: there is no key with the kid ${key_id}`)
  const { jwk, pem } = vaults.fill(row, keys.fields, row)
  try {
    return createPrivateKey(
      jwk ? { key: JSON.parse(String(jwk)), format: 'jwk' } : String((pem as Row).private_key),
    )
  } catch {
    throw new Error(`account_key: the key ${key_id} has no private part`)
  }
}
