// Turns the stored configuration of a plugin into the one that its phases get, and finds out whether they can
// run it.

import { isDeepStrictEqual } from 'node:util'
import type { JsonObject, Row } from '../../base/json.ts'
import { memoize } from '../../base/memoize.ts'
import { spellingsOf } from '../../base/secret-text.ts'
import { withAddedDefaults } from '../../model/added-fields.ts'
import { fillRow } from '../../model/row.ts'
import { findUnresolvedReference, findUnusableSetting } from '../../model/secrets/unusable-secrets.ts'
import { embeddedValuesOf, vaultValuesOf } from '../../model/secrets/vault-values.ts'
import { trimTable } from '../../model/tables/trimming.ts'
import type { VaultValues } from '../../plugins/api/host.ts'
import type { Phases } from '../../plugins/api/plugin.ts'
import { type ShippedPlugin, traitsKey } from '../../plugins/api/shipped.ts'

export interface ConfigProblem {
  readonly reason: string
  /**
   * If true, the plugin fails closed: its requests are rejected. Loggers, and limits that have
   * `fault_tolerant`, report their failure and let the requests pass.
   */
  readonly closes: boolean
}

export const notInstalled = 'this node does not have the plugin'

/**
 * Fills in missing fields and removes empty list elements, which would match nothing or everything. Rows that
 * older versions or plain SQL have written can have both defects.
 */
export function completeConfig(plugin: ShippedPlugin, stored: JsonObject): JsonObject {
  const fields = plugin.schema?.fields.config?.fields
  const complete = fields
    ? fillRow(fields, withAddedDefaults(fields, stored), () => null)
    : trimTable(plugin.config, stored)
  return isDeepStrictEqual(complete, stored) ? stored : complete
}

/**
 * Replaces the vault references in a configuration with their values.
 * @param vaults  undefined for APIs, which have none
 */
export function fillConfig(
  plugin: ShippedPlugin,
  complete: JsonObject,
  row: Row,
  vaults: VaultValues | undefined,
): JsonObject {
  const fields = plugin.schema?.fields.config?.fields
  return fields && vaults ? vaults.fill(complete, fields, row) : complete
}

/**
 * True if the plugin may be enforcing something, so that requests must not pass without it. False for a
 * logger, and for a limit with `fault_tolerant`. Also works for a configuration that cannot be decrypted, of
 * which only the flags are known.
 */
export function mayEnforce({ streams }: Pick<ShippedPlugin, 'streams'>, config: JsonObject): boolean {
  return streams !== 'logs' && config.fault_tolerant !== true
}

/** @param phases  undefined on a thread that opens no plugin */
export function findConfigProblem(
  plugin: ShippedPlugin,
  complete: JsonObject,
  filled: JsonObject,
  phases?: Phases,
): ConfigProblem | undefined {
  const fields = plugin.schema?.fields.config?.fields
  const isNeeded = (path: string) => plugin.needsReference?.(path, filled) ?? true
  const mayInterfere = mayEnforce(plugin, filled) && !(phases && onlyLogs(phases))
  const lacking = fields && mayInterfere && findUnresolvedReference(fields, complete, filled, isNeeded)
  if (lacking) return { reason: `${lacking.field} ${lacking.reason}`, closes: true }
  const missing = filled !== complete && embeddedValuesOf(filled).find(([, value]) => value === null)
  if (missing) return { reason: `${missing[0]} has no valid value`, closes: true }
  const storedProblem = plugin.checkStored?.(filled)
  // An authentication plugin without its secret might accept an empty one, or the vault reference itself.
  const secret = findUnusableSetting(fields ?? plugin.config, complete, filled)
  const reason = secret ? `${secret.field} ${secret.reason}` : storedProblem
  if (reason === undefined) return undefined
  // Without `phases`, rely on the two flags that security plugins declare for `troop explain`.
  const canReject = Boolean(
    phases ? (phases.access ?? phases.preread) : plugin.foresees || plugin.authenticates,
  )
  return {
    reason,
    closes: storedProblem !== undefined || (canReject && filled.fault_tolerant === undefined),
  }
}

/**
 * Returns the vault values that the plugin may put into a request or its response, in all their spellings.
 * A shipped plugin only does that with the values inside its templates. Redacting its others, such as a Redis
 * user name, would garble URLs that happen to contain them.
 */
export function secretsOf(
  { [traitsKey]: traits }: ShippedPlugin,
  filled: JsonObject,
): readonly string[] | undefined {
  const spellings = !traits || traits.isCustomCode ? allSpellingsOf(filled) : embeddedSpellingsOf(filled)
  return spellings.length > 0 ? spellings : undefined
}

const allSpellingsOf = memoize((filled: JsonObject) =>
  spellingsOf(vaultValuesOf(filled).map((value) => value.trim())),
)
const embeddedSpellingsOf = memoize((filled: JsonObject) =>
  spellingsOf(embeddedValuesOf(filled).map(([, value]) => String(value).trim())),
)

function onlyLogs({ certificate, preread, rewrite, access, headers }: Phases): boolean {
  return !(certificate ?? preread ?? rewrite ?? access ?? headers)
}
