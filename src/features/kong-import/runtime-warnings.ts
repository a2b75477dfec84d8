// Finds the problems that valid rows will have once a node serves them. They are warnings and do not stop an
// import, since they depend on the node's variables, on the certificates of services, or on the code that a
// request reaches.
import type { Clock } from '../../base/clock.ts'
import type { Row } from '../../base/json.ts'
import { describeExpiry } from '../../base/net/certificate.ts'
import type { VaultFiles } from '../../base/vault-files.ts'
import type { Entity } from '../../model/schema.ts'
import { findPlaceholderSecrets } from '../../model/secrets/placeholder-secrets.ts'
import { routePlugins } from '../../node/host/plugins.ts'
import type { ShippedPlugin } from '../../plugins/api/shipped.ts'
import { checkLuaPlugin } from '../../plugins/lua/lua.ts'
import { Vaults } from '../../proxy/routing/plans/vaults.ts'
import type { Config } from '../../settings/config.ts'
import { type RowCheck, rowChecks } from '../problems/row-checks.ts'
import { type DifferenceOptions, findDifferences } from './entity-differences.ts'

export interface RuntimeWarningsOptions {
  readonly plugins: readonly ShippedPlugin[]
  readonly config: Pick<Config, 'proxy.upstream_verify' | 'vault_env_prefix'> &
    Partial<Pick<Config, 'vault_fs_prefix'>>
  readonly clock: Clock
}

/** Entities share a line, so that they do not push other warnings out of the output at startup. */
const namesPerLine = 20

/**
 * The most entities listed for each difference. The rest is only counted, since there can be millions of
 * consumer plugins.
 */
const namesMax = 1000

export class RuntimeWarnings {
  readonly #options: RuntimeWarningsOptions
  readonly #checks: ReadonlyMap<string, RowCheck>
  readonly #vaults: Vaults
  readonly #pluginsInUse = new Set<unknown>()
  readonly #differenceOptions: DifferenceOptions
  readonly #differences = new Map<string, { kind: string; text: string; names: string[]; count: number }>()

  constructor(options: RuntimeWarningsOptions, files?: VaultFiles) {
    this.#options = options
    this.#checks = new Map(rowChecks(options.plugins).map((check) => [check.entity, check]))
    this.#vaults = new Vaults(() => ({ envPrefix: options.config.vault_env_prefix, files }))
    const customPlugins = new Set(options.plugins.filter(({ isLua }) => isLua).map(({ name }) => name))
    this.#differenceOptions = { verifiesTls: options.config['proxy.upstream_verify'], customPlugins }
  }

  /** Records a stored row, and returns its warnings. Vaults must come before other rows. */
  add(entity: Entity, row: Row): string[] {
    if (row.enabled === false) return []
    if (entity.name === 'vaults') this.#vaults.insert(row)
    if (entity.name === 'plugins') this.#pluginsInUse.add(row.name)
    for (const text of findDifferences(entity.name, row, this.#differenceOptions))
      this.#addDifference(entity, row, text)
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

  /** Returns the entities that will behave differently than in Kong. Call it after the last row. */
  *listDifferences(): Iterable<string> {
    for (const { kind, text, names, count } of this.#differences.values()) {
      for (let from = 0; from < names.length; from += namesPerLine)
        yield `${kind} (${names.slice(from, from + namesPerLine).join(', ')}): ${text}`
      if (count > names.length) yield `${kind} (${count - names.length} more): ${text}`
    }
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

  #addDifference(entity: Entity, { id, name, instance_name }: Row, text: string): void {
    const [kind, label] = entity.name === 'plugins' ? [`${name} plugins`, instance_name] : [entity.name, name]
    const difference = this.#differences.get(kind + text) ?? { kind, text, names: [], count: 0 }
    this.#differences.set(kind + text, difference)
    if (difference.count++ < namesMax) difference.names.push(String(label ?? id))
  }
}

async function findLuaWarnings({ name, luaFolder }: ShippedPlugin): Promise<string[]> {
  if (luaFolder === undefined) return []
  return (await checkLuaPlugin(luaFolder)).findings.map(
    ({ file, line, message }) =>
      `plugins (${name}): requests can fail at ${file}${line === null ? '' : `:${line}`}: ${message}`,
  )
}
