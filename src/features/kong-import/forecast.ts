// Finds the problems that valid rows will have once a node serves them. They are warnings and stop no import,
// since they depend on the node's variables, on the certificates of services, or on the code that a request
// reaches.
import type { Clock } from '../../base/clock.ts'
import { memberAt, type Row } from '../../base/json.ts'
import { describeEnd } from '../../base/net/certificate.ts'
import type { VaultFiles } from '../../base/vault-files.ts'
import type { Entity } from '../../model/schema.ts'
import { findPlaceholderSecrets } from '../../model/secrets/placeholder-secrets.ts'
import { routePlugins } from '../../node/host/plugins.ts'
import type { ShippedPlugin } from '../../plugins/api/shipped.ts'
import { checkLuaPlugin } from '../../plugins/lua/lua.ts'
import { Vaults } from '../../proxy/routing/plans/vaults.ts'
import type { Config } from '../../settings/config.ts'
import { type RowCheck, rowChecks } from '../problems/row-checks.ts'

export interface ForecastOptions {
  readonly plugins: readonly ShippedPlugin[]
  readonly config: Pick<Config, 'proxy.upstream_verify' | 'vault_env_prefix'> &
    Partial<Pick<Config, 'vault_fs_prefix'>>
  readonly clock: Clock
}

/** All services share one warning, so that they do not push the others out of a start's output. */
const servicesNamed = 20

const protocolsWithTls: readonly unknown[] = ['https', 'grpcs', 'tls']

export class Forecast {
  readonly #options: ForecastOptions
  readonly #checks: ReadonlyMap<string, RowCheck>
  readonly #vaults: Vaults
  readonly #pluginsInUse = new Set<unknown>()
  readonly #verifiedServices: string[] = []

  constructor(options: ForecastOptions, files?: VaultFiles) {
    this.#options = options
    this.#checks = new Map(rowChecks(options.plugins).map((check) => [check.entity, check]))
    this.#vaults = new Vaults(() => ({ envPrefix: options.config.vault_env_prefix, files }))
  }

  /** Takes note of a stored row, and returns its warnings. Vaults must come before other rows. */
  add(entity: Entity, row: Row): string[] {
    if (row.enabled === false) return []
    if (entity.name === 'vaults') this.#vaults.insert(row)
    if (entity.name === 'plugins') this.#pluginsInUse.add(row.name)
    if (entity.name === 'services') this.#addService(row)
    const problems = this.#findProblems(entity, row)
    const placeholders = findPlaceholderSecrets(entity, row)
      .map(({ path }) => path.join('.'))
      .filter((field) => !problems.some((problem) => problem.field === field))
    return [
      ...problems.map(({ field, reason }) => (field === null ? reason : `${field}: ${reason}`)),
      ...placeholders.map((field) => `${field}: this looks like a placeholder, but is itself the secret`),
      ...(entity.name === 'plugins' ? warnOfLambda(row) : []),
    ]
  }

  /** Returns the warnings that concern several rows. Call it after the last row. */
  async summarize(): Promise<string[]> {
    const plugins = routePlugins(this.#options.plugins).filter(({ name }) => this.#pluginsInUse.has(name))
    return [...this.#warnOfVerification(), ...(await Promise.all(plugins.map(warnOfLua))).flat()]
  }

  /** Runs the checks of `troop status`. They get no stream routes, since the model has warned of these. */
  #findProblems(entity: Entity, row: Row): { field: string | null; reason: string }[] {
    return (this.#checks.get(entity.name)?.find(row, this.#vaults, []) ?? []).flatMap((finding) => {
      const reason =
        'validity' in finding
          ? describeEnd(finding.validity, this.#options.clock.now())
          : `${finding.reason}${finding.closes ? '; its requests will be refused' : ''}`
      return reason === undefined ? [] : { field: finding.field, reason }
    })
  }

  #addService({ id, name, protocol, tls_verify }: Row): void {
    const names = this.#verifiedServices
    if (tls_verify !== null || !protocolsWithTls.includes(protocol) || names.length > servicesNamed) return
    names.push(names.length < servicesNamed ? String(name ?? id) : 'and more')
  }

  #warnOfVerification(): string[] {
    if (this.#verifiedServices.length === 0 || !this.#options.config['proxy.upstream_verify']) return []
    return [
      `services (${this.#verifiedServices.join(', ')}): tls_verify is not set, so Troop verifies their certificates and Kong by default did not; for a private authority, set ca_certificates or proxy.upstream_certificate_authority`,
    ]
  }
}

/** A host of its own, such as an emulator's, often has a self-signed certificate. */
function warnOfLambda({ name, config }: Row): string[] {
  if (name !== 'aws-lambda' || memberAt(config, ['disable_https'])) return []
  const host = memberAt(config, ['host'])
  if (typeof host !== 'string' || host.endsWith('.amazonaws.com')) return []
  return [
    'config.host: Troop verifies its certificate and Kong did not; for a private authority, set proxy.upstream_certificate_authority',
  ]
}

async function warnOfLua({ name, luaFolder }: ShippedPlugin): Promise<string[]> {
  if (luaFolder === undefined) return []
  return (await checkLuaPlugin(luaFolder)).findings.map(
    ({ file, line, message }) =>
      `plugins (${name}): requests can fail at ${file}${line === null ? '' : `:${line}`}: ${message}`,
  )
}
