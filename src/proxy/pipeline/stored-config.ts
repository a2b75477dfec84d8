// Turns the stored configuration of a plugin into the one that its phases get, and finds out whether they can
// run it.
import { isDeepStrictEqual } from 'node:util'
import type { JsonObject, Row } from '../../base/json.ts'
import { fillRow } from '../../model/row.ts'
import { findUnusableSetting, findUnusableText } from '../../model/secrets/unusable-secrets.ts'
import { embeddedValuesOf } from '../../model/secrets/vault-values.ts'
import { trimTable } from '../../model/tables/trimming.ts'
import type { VaultValues } from '../../plugins/api/host.ts'
import type { ShippedPlugin } from '../../plugins/api/shipped.ts'

export interface ConfigFault {
  readonly reason: string
  /**
   * If true, the plugin fails closed: its requests are refused. Loggers, and limits that have
   * `fault_tolerant`, report their failure and let the requests pass.
   */
  readonly closes: boolean
}

export const notInstalled = 'this node does not have the plugin'

/**
 * Fills in missing fields and removes empty list elements, which would match nothing or everything. Rows that
 * older versions or plain SQL have written can have both faults.
 */
export function completeConfig(plugin: ShippedPlugin, stored: JsonObject): JsonObject {
  const fields = plugin.schema?.fields.config?.fields
  const complete = fields ? fillRow(fields, stored, () => null) : trimTable(plugin.config, stored)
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
 * For a configuration that cannot be opened, of which only the flags are known. Requests pass without a
 * logger, and without a limit that has `fault_tolerant`.
 */
export function mayGuard({ streams }: Pick<ShippedPlugin, 'streams'>, config: JsonObject): boolean {
  return streams !== 'logs' && config.fault_tolerant !== true
}

/** @param canRefuse  whether the plugin has the phase `access` */
export function findConfigFault(
  plugin: ShippedPlugin,
  complete: JsonObject,
  filled: JsonObject,
  canRefuse: boolean,
): ConfigFault | undefined {
  const text = plugin.needsAllReferences && findUnusableText(complete, filled)
  if (text) return { reason: `${text.field} ${text.reason}`, closes: true }
  const missing = filled !== complete && embeddedValuesOf(filled).find(([, value]) => value === null)
  if (missing) return { reason: `${missing[0]} has no valid value`, closes: true }
  const refusal = plugin.checkStored?.(filled)
  // An authentication plugin without its secret might accept an empty one, or the vault reference itself.
  const secret = findUnusableSetting(plugin.schema?.fields.config?.fields ?? plugin.config, complete, filled)
  const reason = secret ? `${secret.field} ${secret.reason}` : refusal
  if (reason === undefined) return undefined
  return { reason, closes: refusal !== undefined || (canRefuse && filled.fault_tolerant === undefined) }
}
