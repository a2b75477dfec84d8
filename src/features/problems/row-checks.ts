// What can be wrong with stored rows, table by table. Each check calls the code that runs the row in a
// worker.

import type { Json, Row } from '../../base/json.ts'
import { tlsRejectionReason, type Validity, validityOf } from '../../base/net/certificate.ts'
import type { ParseMemory } from '../../base/parsing/parse-memory.ts'
import { isPlaceholder, placeholderStarts } from '../../base/placeholder.ts'
import { isSealed } from '../../base/sealed-row.ts'
import { pairKey, pathInVault } from '../../base/vault-files.ts'
import type { Suspects } from '../../datastore/rows/suspect-rows.ts'
import { plugin as apiPlugin } from '../../kong08/entities/plugin.ts'
import { isKeyPair, pairFields } from '../../model/entities/certificates.ts'
import { declaredRole, isSecurityRole } from '../../model/plugin-traits.ts'
import { findPatternError } from '../../model/regex/route-patterns.ts'
import { findUnusableCredential, needsSecret, secretColumns } from '../../model/secrets/unusable-secrets.ts'
import { gatewayTables } from '../../model/stored.ts'
import { findStreamConflict } from '../../model/stream-plugins.ts'
import type { Table } from '../../model/tables/define.ts'
import { referenceStart } from '../../model/tables/reference-text.ts'
import { entitiesOf, isForCustomPlugin, routePlugins } from '../../node/host/plugins.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'
import { type ShippedPlugin, traitsKey } from '../../plugins/api/shipped.ts'
import {
  completeConfig,
  fillConfig,
  findConfigProblem,
  notInstalled,
} from '../../proxy/pipeline/stored-config.ts'
import type { Vaults } from '../../proxy/routing/plans/vaults.ts'
import type { Route } from '../../proxy/routing/router/route.ts'
import { findInvalidAddress } from '../../proxy/routing/router/stream-index.ts'
import { CompileErrors } from './compile-errors.ts'

/**
 * An error in one field, or a certificate's validity period, which becomes an error when it expires. `closes`
 * means that requests which depend on the row are rejected.
 */
export type Finding = { readonly field: string | null } & (
  | { readonly closes: boolean; readonly critical?: boolean; readonly reason: string }
  | { readonly validity: Validity }
)

export interface RowCheck {
  readonly table: Table
  /** The table's name in reports. */
  readonly entity: string
  /** The rows to read from Postgres, besides those that the node has in memory. */
  readonly suspects?: Suspects
  /**
   * @param streamRoutes  all routes for TCP, TLS or UDP
   * @param onLateFinding  called if a slow check finds something that the next call will return
   */
  find(row: Row, vaults: Vaults, streamRoutes: readonly Row[], onLateFinding?: () => void): readonly Finding[]
}

/**
 * @param plugins  the plugins for Kong 0.8 APIs, including custom ones
 * @param memory  the budget for slow checks
 */
export function rowChecks(plugins: readonly Plugin[], memory?: ParseMemory): readonly RowCheck[] {
  const compileErrors = new CompileErrors(memory)
  return [
    { table: gatewayTables.routes, entity: 'routes', find: checkRoute },
    pluginCheck(gatewayTables.plugins, 'plugins', routePlugins(plugins), compileErrors),
    pluginCheck(apiPlugin, 'api_plugins', plugins, compileErrors, ['ssl']),
    ...entitiesOf(plugins).flatMap(credentialChecks),
    { table: gatewayTables.certificates, entity: 'certificates', find: checkCertificate },
    { table: gatewayTables.vaults, entity: 'vaults', find: checkVault },
    {
      table: gatewayTables.ca_certificates,
      entity: 'ca_certificates',
      find: ({ cert }) => validityFindings('cert', cert),
    },
  ]
}

/**
 * Leaves vaults, and the rows that refer to them, to the nodes that take traffic. A control plane without a
 * proxy need not have those secrets.
 */
export function withoutVaults(checks: readonly RowCheck[]): RowCheck[] {
  return checks
    .filter(({ table }) => table !== gatewayTables.vaults)
    .map((check) => ({
      ...check,
      find: (row, ...rest) => (JSON.stringify(row).includes(referenceStart) ? [] : check.find(row, ...rest)),
    }))
}

function checkRoute(route: Row): Finding[] {
  const error = findPatternError(route) ?? findInvalidAddress(route as Route)
  return error ? [{ field: error.field, closes: true, reason: error.reason }] : []
}

/** @param withCertificates  names of plugins whose field `cert` holds a certificate */
function pluginCheck(
  table: Table,
  entity: string,
  plugins: readonly ShippedPlugin[],
  compileErrors: CompileErrors,
  withCertificates: readonly string[] = [],
): RowCheck {
  const byName = new Map(plugins.map((plugin) => [plugin.name, plugin]))
  const unchecked = plugins.filter(
    ({ name, checkStored, schema }) => !checkStored && !schema?.compile && !withCertificates.includes(name),
  )
  return {
    table,
    entity,
    suspects: {
      columns: ['config'],
      texts: [referenceStart],
      otherNameThan: unchecked.map(({ name }) => name),
    },
    find(row, vaults, streamRoutes, onLateFinding) {
      // keyring-problems.ts reports a configuration that is still encrypted.
      if (row.enabled === false || isSealed(row.config)) return []
      const plugin = byName.get(row.name as string)
      if (!plugin || isForCustomPlugin(plugin, row.config as Row))
        return [{ field: null, closes: true, reason: notInstalled }]
      if (withCertificates.includes(plugin.name))
        return validityFindings('config.cert', (row.config as Row).cert)
      if (table === apiPlugin) return checkConfig(plugin, row, undefined)
      const reason = onLateFinding && compileErrors.find(plugin, row.config as Row, onLateFinding)
      const closes = () => isSecurityRole(declaredRole(plugin[traitsKey], row.config as Row))
      if (reason) return [{ field: 'config', closes: closes(), reason }]
      return [
        ...checkConfig(plugin, row, vaults),
        ...checkSafety(plugin, row),
        ...checkStreams(plugin, row, streamRoutes),
      ]
    },
  }
}

function checkSafety(plugin: ShippedPlugin, { config }: Row): Finding[] {
  const unsafe = plugin[traitsKey]?.findUnsafe?.(completeConfig(plugin, config as Row))
  return unsafe
    ? [{ field: `config.${unsafe.field}`, closes: false, critical: true, reason: unsafe.reason }]
    : []
}

function checkStreams({ streams }: Plugin, row: Row, streamRoutes: readonly Row[]): Finding[] {
  const error = findStreamConflict(row, streams, streamRoutes)
  return error ? [{ field: 'protocols', ...error }] : []
}

function checkConfig(plugin: Plugin, row: Row, vaults: Vaults | undefined): Finding[] {
  const complete = completeConfig(plugin, row.config as Row)
  const error = findConfigProblem(plugin, complete, fillConfig(plugin, complete, row, vaults))
  const [lacking] = vaults?.findLacking(complete, plugin.schema?.fields.config?.fields) ?? []
  if (!vaults || !lacking || vaults.findSealed(complete)) return error ? [{ field: 'config', ...error }] : []
  if (!error) return [{ field: 'config', closes: false, reason: describeMissingValue(lacking, vaults) }]
  const { cause } = vaults.read(lacking)
  return [{ field: 'config', ...error, ...(cause && { reason: `${error.reason}; ${cause}` }) }]
}

function describeMissingValue(reference: string, vaults: Vaults): string {
  const { cause } = vaults.read(reference)
  return `${reference} has no valid value on this node${cause ? `: ${cause}` : ''}`
}

const placeholderReason = 'it is an unfilled placeholder, so anyone who guesses it gets access'

/** Returns no checks for a table without secrets. */
function credentialChecks(table: Table): RowCheck[] {
  const name = table.name.replace(/^gateway_/, '')
  const columns = secretColumns[name]
  if (!columns) return []
  const find = (row: Row, vaults: Vaults): Finding[] => {
    const secret = findUnusableCredential(table.name, row, (reference) => vaults.read(reference))
    if (secret) return [{ field: secret.field, closes: true, reason: `it ${secret.reason}` }]
    const unfilled = columns.filter((column) => needsSecret(row) && isPlaceholder(String(row[column])))
    return unfilled.map((field) => ({ field, closes: false, reason: placeholderReason }))
  }
  const entity = name === table.name ? `api_${name}` : name
  return [{ table, entity, suspects: { columns, texts: [referenceStart, ...placeholderStarts] }, find }]
}

function checkCertificate(row: Row, vaults: Vaults): Finding[] {
  const filled = vaults.fillCertificate(row)
  const missing = Object.keys(row).filter((field) => row[field] !== null && filled[field] === null)
  return [
    ...missing.map((field) => ({
      field,
      closes: false,
      critical: true,
      reason: describeMissingValue(String(row[field]), vaults),
    })),
    ...pairFields.flatMap((fields) =>
      fields.some((field) => missing.includes(field)) ? [] : checkPair(row, fields, vaults),
    ),
    ...validityFindings('cert', filled.cert),
    ...validityFindings('cert_alt', filled.cert_alt),
  ]
}

function checkPair(row: Row, fields: (typeof pairFields)[number], vaults: Vaults): Finding[] {
  const pair = vaults.readPair(row, fields)
  if (!pair) return []
  const previousPairNote = vaults.files?.previousPairs?.has(pairKey(pair))
    ? '; the previous pair stays in use'
    : ''
  if (!isKeyPair(pair))
    return [
      {
        field: fields[1],
        closes: false,
        critical: true,
        reason: `it does not match the certificate${previousPairNote}`,
      },
    ]
  return previousPairNote
    ? [
        {
          field: fields[0],
          closes: false,
          critical: true,
          reason: `TLS rejects it (${tlsRejectionReason(pair[0])})${previousPairNote}`,
        },
      ]
    : []
}

function checkVault({ name, config }: Row, { files }: Vaults): Finding[] {
  if (name !== 'fs') return []
  if (!files) return [{ field: null, closes: false, reason: 'vault_fs_prefix is not set on this node' }]
  if (pathInVault(files, String((config as Row).prefix ?? '')) !== undefined) return []
  return [{ field: 'config.prefix', closes: false, reason: `it is not inside ${files.folder}` }]
}

export function validityFindings(field: string | null, pem: Json | undefined): Finding[] {
  const validity = typeof pem === 'string' ? validityOf(pem) : undefined
  return validity ? [{ field, validity }] : []
}
