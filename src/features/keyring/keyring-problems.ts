// The keyring problems that `troop status` reports: keys that do not match the datastore, and rows whose
// secrets cannot be decrypted ("damaged" rows).

import type { LogView } from '../../admin/server/log-view.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import type { Row } from '../../base/json.ts'
import type { Keyring } from '../../base/keyring.ts'
import { findSealed, type SealedValue, whyUndecryptable } from '../../base/sealed-row.ts'
import type { UndecryptableRow } from '../../base/undecryptable-rows.ts'
import { plugin as apiPlugin } from '../../kong08/entities/plugin.ts'
import { secretColumns } from '../../model/secrets/unusable-secrets.ts'
import { gatewayTables } from '../../model/stored.ts'
import { routePlugins } from '../../node/host/plugins.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'
import { mayEnforce } from '../../proxy/pipeline/stored-config.ts'
import type { RowProblem } from '../../reports/row-problem.ts'

export interface KeyringProblemsDeps {
  readonly keyring: Keyring
  readonly log: Pick<LogView, 'watch'>
  /** Returns a row as the primary has it now, decrypted as far as possible. */
  readonly read: (table: string, id: string) => Promise<Row | undefined>
  /** While the datastore is unreachable, the node may not have the current active key. */
  readonly isUnreachable: () => boolean
  /** Returns the plugins for Kong 0.8 APIs, which include the custom plugins. */
  readonly plugins: () => readonly Plugin[]
  readonly onNewProblem: () => void
  readonly clock: Clock
}

/** Damaged rows are read again this often, since some tables have no events. */
const recheckMs = 5000

export class KeyringProblems {
  readonly #deps: KeyringProblemsDeps
  #watch: { end(): void } | undefined
  #timer: Timer | undefined

  constructor(deps: KeyringProblemsDeps) {
    this.#deps = deps
  }

  get problems(): RowProblem[] {
    return [...this.#deps.keyring.unopened.all.map((one) => this.#rowProblem(one)), ...this.#keyProblems()]
  }

  start(): void {
    const { keyring, log, onNewProblem } = this.#deps
    // A node cannot decrypt the event of a damaged row, so it loads all rows when one is replaced or deleted.
    this.#watch = log.watch({ apply: () => {}, onGap: () => void this.#recheck() })
    keyring.unopened.onNoted = () => {
      onNewProblem()
      this.#recheckLater()
    }
    this.#recheckLater()
  }

  stop(): void {
    this.#watch?.end()
    this.#watch = undefined
    this.#timer?.cancel()
  }

  #keyProblems(): RowProblem[] {
    const { keyring } = this.#deps
    const subject = { entity: 'settings', id: 'keyring_keys', name: null, field: null, closes: false }
    const weak = keyring.ids
      .filter((id) => looksNonRandom(keyring.find(id)?.reveal() ?? ''))
      .map(
        (id) =>
          `the key ${id} is not random, so it can be guessed; rotate to a key from "troop keyring generate"`,
      )
    const mismatch = this.#findKeyMismatch()
    const critical = keyring.active !== undefined && !keyring.ids.includes(keyring.active.id)
    return [
      ...(mismatch ? [{ ...subject, critical, reason: mismatch }] : []),
      ...weak.map((reason) => ({ ...subject, reason })),
    ]
  }

  /** Describes how the keys in the settings differ from the active one. */
  #findKeyMismatch(): string | undefined {
    const { active, ids } = this.#deps.keyring
    const [first] = ids
    if (active && !ids.includes(active.id))
      return `the active key ${active.id} is missing; this node still has it in memory, but cannot restart without it`
    if (active?.id === first || this.#deps.isUnreachable()) return undefined
    return active
      ? `the key ${active.id} is active, but a new database would use ${first}; put the newest key first, and activate it if it is not already active`
      : `no key is active, so secrets are stored in plaintext; run "troop keyring activate ${first}", or remove the keys`
  }

  #rowProblem({ table, row }: UndecryptableRow): RowProblem {
    const sealed = findSealed(row) as SealedValue
    const remedy =
      table === 'cluster'
        ? 'run "troop cluster rotate-key", or restart a node'
        : 'replace or delete the entity'
    return {
      entity: entityOf(table),
      id: String(row.id),
      name: typeof row.name === 'string' ? row.name : null,
      field: sealed.column,
      closes: this.#rejectsRequests(table, row),
      reason: `it ${whyUndecryptable(this.#deps.keyring, sealed)}; ${remedy}`,
    }
  }

  /**
   * Returns true if requests that depend on the damaged row are rejected. The plugins of APIs and of
   * consumers are read by lookups, which reject every damaged row.
   */
  #rejectsRequests(table: string, row: Row): boolean {
    if (table !== gatewayTables.plugins.name || row.consumer) return table !== 'cluster'
    const plugin = routePlugins(this.#deps.plugins()).find(({ name }) => name === row.name)
    return row.enabled !== false && (!plugin || mayEnforce(plugin, row.config as Row))
  }

  #recheckLater(): void {
    const { keyring, clock } = this.#deps
    if (this.#timer || !this.#watch || keyring.unopened.all.length === 0) return
    this.#timer = clock.after(recheckMs, async () => {
      await this.#recheck()
      this.#timer = undefined
      this.#recheckLater()
    })
  }

  async #recheck(): Promise<void> {
    const { keyring, read } = this.#deps
    for (const noted of keyring.unopened.all) {
      // A row that cannot be read stays on the list.
      const row = await read(noted.table, String(noted.row.id)).catch(() => noted.row)
      if (!row || !findSealed(row)) keyring.unopened.forget(noted)
    }
  }
}

/** Returns the name that reports use for a table. */
function entityOf(table: string): string {
  const isOfApis = table === apiPlugin.name || Object.hasOwn(secretColumns, table)
  return isOfApis ? `api_${table}` : table.replace(/^gateway_/, '')
}

/**
 * Detects a key that is not random: repeated bytes, encoded text, or words. Hardly one random key in a
 * million looks like these.
 */
function looksNonRandom(key: string): boolean {
  const bytes = Buffer.from(key, 'base64')
  const isWords = [/[a-z]/g, /[A-Z]/g].some((letter) => (key.match(letter)?.length ?? 0) > 33)
  return new Set(bytes).size < 20 || bytes.every((byte) => byte < 0x80) || isWords
}
