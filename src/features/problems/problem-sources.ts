// Builds what `ProblemMonitor` checks from the node's setup, and describes problems with the Postgres login
// and schema, and with the certificates of servers.

import { describeError } from '../../base/errors.ts'
import { type CertificateVerdict, rejectionKeptMinutes } from '../../base/net/rejected-certificates.ts'
import type { ParseMemory } from '../../base/parsing/parse-memory.ts'
import type { KeyPair, Plugin } from '../../plugins/api/plugin.ts'
import { isServerEntry } from '../../plugins/api/plugin-server.ts'
import { datastoreProblem, type RowProblem } from '../../reports/row-problem.ts'
import type { Config } from '../../settings/config.ts'
import { type CertificateOwner, settingOf } from '../../settings/key-pairs.ts'
import { servesTraffic } from '../../settings/roles.ts'
import type { ProblemSources } from './problem-monitor.ts'
import { type Finding, rowChecks, validityFindings, withoutVaults } from './row-checks.ts'

export interface NodeSetup {
  readonly config: Config
  readonly plugins: readonly Plugin[]
  /** The errors of plugins that failed to load, by entry of `custom_plugins` or by plugin server. */
  readonly pluginFailures: ReadonlyMap<string, unknown>
  readonly pairs: Readonly<Record<CertificateOwner, KeyPair | undefined>>
}

export function problemSources(setup: NodeSetup, memory?: ParseMemory): ProblemSources {
  const { config, plugins, pluginFailures, pairs } = setup
  const checks = rowChecks(plugins, memory)
  // The node renews the certificate that it has generated itself, so only configured ones are checked.
  const expiryFindings = (owner: CertificateOwner): Finding[] =>
    settingOf(`${owner}_cert`, config) === undefined ? [] : validityFindings(null, pairs[owner]?.certificate)
  const failureFinding = ([, error]: [string, unknown]): Finding => ({
    field: null,
    closes: false,
    reason: describeError(error),
  })
  return {
    checks: servesTraffic(config) ? checks : withoutVaults(checks),
    settings: {
      ssl_cert_path: expiryFindings('ssl'),
      admin_api_ssl_cert_path: expiryFindings('admin_api_ssl'),
      custom_plugins: [...pluginFailures].filter(([entry]) => !isServerEntry(entry)).map(failureFinding),
      plugin_servers: [...pluginFailures].filter(([entry]) => isServerEntry(entry)).map(failureFinding),
    },
  }
}

/** @param rejection  the error of the last login to Postgres; undefined if it was accepted */
export function loginProblems(rejection: Error | undefined): RowProblem[] {
  if (!rejection) return []
  const reason =
    `${describeError(rejection)}; the node only has its existing connections, and will have none after a ` +
    'restart'
  return [{ ...datastoreProblem('login', reason), critical: true }]
}

/** @param kept  see `Database.keptSchema` */
export function schemaProblems(kept: string | undefined): RowProblem[] {
  if (kept === undefined) return []
  const remedy = `set postgres.schema to ${kept} before the node restarts`
  const reason = `the default schema of the new Postgres user is not ${kept}; ${remedy}`
  return [{ ...datastoreProblem('schema', reason), critical: true }]
}

export function certificateProblem({ server, rejection }: CertificateVerdict): RowProblem {
  const reason = `the certificate of ${server} was rejected in the last ${rejectionKeptMinutes} minutes: ${rejection}`
  return { entity: 'node', id: 'tls', name: null, field: null, closes: false, reason }
}
