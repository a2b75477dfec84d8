// Signs in at the ACME issuer with the cluster's account, and replaces that account if the issuer has closed
// it or `eab_kid` (the external account binding) changes.
//
// The keys that Troop generates are stored in rows that are identified by the `api_uri` column. The row with
// the plain directory URL holds the key that signed in most recently, or the one stored by 0.3.0.
// Other rows append a digest to the URL: either of the `eab_kid` that their key belongs to, or of the closed
// account that their key replaces. A key is stored before it is registered, and replaces another key only
// afterwards, since an external binding may work only once.
import { createHash, createPrivateKey, type KeyObject } from 'node:crypto'
import { describeError } from '../../../base/errors.ts'
import type { Row } from '../../../base/json.ts'
import { keys } from '../../../model/entities/keys.ts'
import { gatewayTables, tableOf } from '../../../model/stored.ts'
import type { AdminHost } from '../../api/admin.ts'
import type { JobRows, JobTools } from '../../api/job.ts'
import { acmeAccounts } from './acme-entities.ts'
import type { AcmeConfig } from './acme-fields.ts'
import { AccountClosed } from './errors.ts'
import type { Account, Issuer } from './issuer.ts'
import { generateKey } from './signing.ts'

export interface AccountDeps extends Pick<AdminHost, 'logger'> {
  readonly tools: JobTools
  readonly config: AcmeConfig
}

const accounts = tableOf(acmeAccounts)

export async function signIn(issuer: Issuer, deps: AccountDeps): Promise<void> {
  const { tools, config, logger } = deps
  const { account_key, account_email } = config
  const account = account_key
    ? await issuer.signIn(await transact(tools, (rows) => configuredKey(rows, account_key, tools)))
    : await new ManagedAccount(issuer, deps).signIn()
  const contact = `mailto:${account_email}`
  if (!account_email || account.contacts.includes(contact)) return
  // An address that the issuer rejects must not let certificates expire.
  await issuer.updateContact(account, contact).catch((error) => {
    tools.signal.throwIfAborted()
    logger.warn('the issuer has not taken account_email', { reason: describeError(error) })
  })
}

class ManagedAccount {
  readonly #issuer: Issuer
  readonly #deps: AccountDeps
  readonly #latestName: string
  readonly #boundName: string

  constructor(issuer: Issuer, deps: AccountDeps) {
    this.#issuer = issuer
    this.#deps = deps
    this.#latestName = String(deps.config.api_uri)
    this.#boundName = this.#nameFor(deps.config.eab_kid ?? '')
  }

  async signIn(): Promise<Account> {
    const { account, key } = await this.#choose()
    await transact(this.#deps.tools, async (rows) => {
      for (const api_uri of [this.#latestName, this.#boundName]) {
        const row = await rows.update(accounts, { api_uri }, (current) => ({ ...current, key }))
        if (!row) await rows.insert(accounts, { api_uri, key })
      }
    })
    return account
  }

  async #choose(): Promise<SignedIn> {
    const { tools, config } = this.#deps
    // An operator can remove credentials that are used up, and the account stays.
    if (!config.eab_kid) return this.#signInAs(this.#latestName)
    const rows = await tools.list(accounts)
    const latest = rows.find(({ api_uri }) => api_uri === this.#latestName)
    // The account of this `eab_kid` has a row, or the latest key is known to belong to another `eab_kid`.
    const isKnown = rows.some(
      (row) => row.api_uri === this.#boundName || (row !== latest && row.key === latest?.key),
    )
    if (isKnown) return this.#signInAs(this.#boundName)
    // The key is new, or was stored by 0.3.0. Only the issuer can report that its account has another
    // binding.
    const found = await this.#signInAs(this.#latestName)
    const { bindingKid = config.eab_kid } = found.account
    return bindingKid === config.eab_kid ? found : this.#signInAs(this.#boundName)
  }

  async #signInAs(name: string): Promise<SignedIn> {
    const key = await this.#keyOf(name)
    try {
      return await this.#signInWith(key)
    } catch (error) {
      if (!(error instanceof AccountClosed)) throw error
      this.#deps.logger.warn('replacing an account that the issuer has closed', { reason: error.message })
      return this.#signInWith(await this.#keyOf(this.#nameFor(`${this.#boundName} ${key}`)))
    }
  }

  async #signInWith(key: string): Promise<SignedIn> {
    return { key, account: await this.#issuer.signIn(createPrivateKey(key)) }
  }

  /** Creates the row if it is missing. */
  #keyOf(api_uri: string): Promise<string> {
    return transact(this.#deps.tools, async (rows) => {
      const stored = await rows.read(accounts, { api_uri })
      return String((stored ?? (await rows.insert(accounts, { api_uri, key: await generateKey() }))).key)
    })
  }

  /** The digest keeps `secret` out of the column, which is not masked. */
  #nameFor(secret: string): string {
    return `${this.#latestName}#${createHash('sha256').update(secret).digest('base64url')}`
  }
}

interface SignedIn {
  readonly account: Account
  /** In PEM. */
  readonly key: string
}

async function transact<T>(tools: JobTools, work: (rows: JobRows) => Promise<T>): Promise<T> {
  return (await tools.transact('account', work)).value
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
