// Finds the problems that valid rows will have once a node serves them. They are warnings and do not stop an
// import, since they depend on the node's variables, on the certificates of services, or on the code that a
// request reaches.
import type { Clock } from '../../base/clock.ts'
import type { Json, Row } from '../../base/json.ts'
import { describeExpiry } from '../../base/net/certificate.ts'
import type { VaultFiles } from '../../base/vault-files.ts'
import type { Entity } from '../../model/schema.ts'
import { findPlaceholderSecrets } from '../../model/secrets/placeholder-secrets.ts'
import { describeUnverifiedTls } from '../../model/unverified-tls.ts'
import { routePlugins } from '../../node/host/plugins.ts'
import type { ShippedPlugin } from '../../plugins/api/shipped.ts'
import { checkLuaPlugin } from '../../plugins/lua/lua.ts'
import { Vaults } from '../../proxy/routing/plans/vaults.ts'
import type { Config } from '../../settings/config.ts'
import { type RowCheck, rowChecks } from '../problems/row-checks.ts'
import { type Difference, type DifferenceOptions, findDifferences } from './entity-differences.ts'

export interface RuntimeWarningsOptions {
  readonly plugins: readonly ShippedPlugin[]
  readonly config: Pick<Config, 'proxy.upstream_verify' | 'vault_env_prefix'> &
    Partial<Pick<Config, 'vault_fs_prefix'>>
  readonly clock: Clock
}

export interface DifferenceLine extends Difference {
  /** The entities that have the difference, such as `routes (orders, invoices)`. */
  readonly subject: string
}

/** Entities with the same warning share a line, up to this many. */
export const namesPerLine = 20

/**
 * The most entities listed for each difference. The rest is only counted, since there can be millions of
 * consumer plugins.
 */
const namesMax = 1000

/** The fields that limit where a plugin runs. */
const scopeFields = ['route', 'service', 'consumer_group', 'consumer']

export class RuntimeWarnings {
  readonly #options: RuntimeWarningsOptions
  readonly #checks: ReadonlyMap<string, RowCheck>
  readonly #vaults: Vaults
  readonly #pluginsInUse = new Set<unknown>()
  readonly #differenceOptions: DifferenceOptions
  readonly #differences = new Map<string, Difference & { kind: string; names: string[]; count: number }>()
  /** The names of routes, services and consumer groups by id. There can be too many consumers to keep. */
  readonly #scopeNames = new Map<unknown, Json | undefined>()

  constructor(options: RuntimeWarningsOptions, files?: VaultFiles) {
    this.#options = options
    this.#checks = new Map(rowChecks(options.plugins).map((check) => [check.entity, check]))
    this.#vaults = new Vaults(() => ({ envPrefix: options.config.vault_env_prefix, files }))
    const customPlugins = new Set(options.plugins.filter(({ isLua }) => isLua).map(({ name }) => name))
    this.#differenceOptions = { verifiesTls: options.config['proxy.upstream_verify'], customPlugins }
  }

  /** Records a stored row, and returns its warnings. Vaults and referenced rows must come first. */
  add(entity: Entity, row: Row): string[] {
    if (/^(?:routes|services|consumer_groups)$/.test(entity.name)) this.#scopeNames.set(row.id, row.name)
    if (row.enabled === false) return []
    if (entity.name === 'vaults') this.#vaults.insert(row)
    if (entity.name === 'plugins') this.#pluginsInUse.add(row.name)
    for (const difference of findDifferences(entity.name, row, this.#differenceOptions))
      this.#addDifference(entity, row, difference)
    const stricter = entity.traitsOf?.(row)?.describeStricterCheck?.(row.config as Row)
    for (const text of [stricter, describeUnverifiedTls(entity.name, row)])
      if (text) this.#addDifference(entity, row, { rank: 'act', text })
    const problems = this.#findProblems(entity, row)
    const placeholders = findPlaceholderSecrets(entity, row)
      .map(({ path }) => path.join('.'))
      .filter((field) => !problems.some((problem) => problem.field === field))
    return [
      ...problems.map(({ field, reason }) => (field === null ? reason : `${field}: ${reason}`)),
      ...placeholders.map(
        (field) => `${field}: this looks like a placeholder, but is used literally as the secret`,
      ),
    ]
  }

  /** Returns the warnings that concern several rows. Call it after the last row. */
  async summarize(): Promise<string[]> {
    const plugins = routePlugins(this.#options.plugins).filter(({ name }) => this.#pluginsInUse.has(name))
    return (await Promise.all(plugins.map(findLuaWarnings))).flat()
  }

  /** Returns the entities that will behave differently, with notes last. Call it after the last row. */
  *listDifferences(): Iterable<DifferenceLine> {
    const { act = [], note = [] } = Object.groupBy(this.#differences.values(), ({ rank }) => rank)
    for (const { kind, names, count, ...difference } of [...act, ...note]) {
      for (let from = 0; from < names.length; from += namesPerLine)
        yield { ...difference, subject: `${kind} (${names.slice(from, from + namesPerLine).join(', ')})` }
      if (count > names.length) yield { ...difference, subject: `${kind} (${count - names.length} more)` }
    }
  }

  /**
   * Returns where a plugin runs, such as `on route orders`. Returns '' for all unscoped rows.
   * @param row  a stored row, or a row of Kong's table
   */
  describeScope(entity: Entity, row: Row): string {
    const scopes = scopeFields.flatMap((field) => {
      const id = entity.name === 'plugins' && (row[field] ?? row[`${field}_id`])
      return id ? `${field.replace('_', ' ')} ${this.#scopeNames.get(id) ?? id}` : []
    })
    return scopes.length > 0 ? `on ${scopes.join(' and ')}` : ''
  }

  /**
   * Runs the checks of `troop status`. They get no stream routes, since the model has already warned about
   * those.
   */
  #findProblems(entity: Entity, row: Row): { field: string | null; reason: string }[] {
    return (this.#checks.get(entity.name)?.find(row, this.#vaults, []) ?? []).flatMap((finding) => {
      const reason =
        'validity' in finding
          ? describeExpiry(finding.validity, this.#options.clock.now())
          : `${finding.reason}${finding.closes ? '; its requests will be rejected' : ''}`
      return reason === undefined ? [] : { field: finding.field, reason }
    })
  }

  #addDifference(entity: Entity, row: Row, difference: Difference): void {
    const key = entity.name + difference.text
    const group = this.#differences.get(key) ?? { ...difference, kind: entity.name, names: [], count: 0 }
    this.#differences.set(key, group)
    if (group.count++ < namesMax) group.names.push(this.#nameOf(entity, row))
  }

  #nameOf(entity: Entity, row: Row): string {
    if (entity.name !== 'plugins') return String(row.name ?? row.target ?? row.id)
    const name = row.instance_name ? `${row.name} "${row.instance_name}"` : row.name
    const scope = this.describeScope(entity, row)
    return scope ? `${name} ${scope}` : `global ${name}`
  }
}

async function findLuaWarnings({ name, luaFolder }: ShippedPlugin): Promise<string[]> {
  if (luaFolder === undefined) return []
  return (await checkLuaPlugin(luaFolder)).findings.map(
    ({ file, line, message }) =>
      `plugins (${name}): requests can fail at ${file}${line === null ? '' : `:${line}`}: ${message}`,
  )
}
