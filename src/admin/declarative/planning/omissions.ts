// Reports the plugins, vaults and lists that the files use and this gateway lacks. If `--skip-unknown` omits
// them, the warning also lists the affected routes, because an omitted plugin may be their only protection.
import { isObject, type Json, type JsonObject, type Row } from '../../../base/json.ts'
import { joinWithAnd } from '../../../base/list.ts'
import { hcvAlternativeHint } from '../../../model/errors.ts'
import type { Entry, Omission } from '../entry.ts'
import { type FileFault, NotSupported } from '../errors.ts'
import { locationOf, type Member, membersOf, textOf } from '../yaml/source-locations.ts'
import type { FinalRow, Plan } from './plan.ts'

/** Returns one error for all plugins, one for all vaults and one for all lists of entities. */
export function omissionErrors(omissions: readonly Omission[]): FileFault[] {
  return [...Map.groupBy(omissions, ({ group }) => group).values()].map(notSupportedError)
}

function notSupportedError(omissions: readonly Omission[]): FileFault {
  const { group, source } = omissions[0] as Omission
  const names = Map.groupBy(omissions, ({ name }) => name)
  const isOne = group !== 'lists' && names.size === 1
  const kind = group === 'lists' ? '' : `${isOne ? group.replace(/s$/, '') : group} `
  const location = { ...locationOf(source), entity: kind + listWithCounts(names) }
  const hint = group === 'vaults' && names.has('hcv') ? hcvAlternativeHint : undefined
  return new NotSupported('not available on this gateway', location, hint)
}

/** Lists names with their counts: `opa (2 times) and saml`. */
function listWithCounts(names: ReadonlyMap<string, readonly unknown[]>): string {
  return joinWithAnd(
    [...names].map(([name, { length }]) => (length === 1 ? name : `${name} (${length} times)`)),
  )
}

/**
 * Returns one warning per name and file. The routes come from the plan, so they include stored routes outside
 * the files.
 */
export function describeOmissions(omissions: readonly Omission[], plan: Plan): FileFault[] {
  if (omissions.length === 0) return []
  const finder = new RouteFinder(plan)
  const groups = Map.groupBy(omissions, ({ group, name, source }) => `${group} ${name} ${source.file.name}`)
  return [...groups.values()].map((uses) => {
    const { group, name, source } = uses[0] as Omission
    const routes = new Set([...new Set(uses.map((use) => finder.routesOf(use)))].flat())
    const entity = group === 'lists' ? name : `${group.replace(/s$/, '')} ${name}`
    const pronoun = group === 'lists' ? 'them' : 'it'
    const reason = `skipped${otherLines(uses)} because ${group === 'lists' ? 'they are' : 'it is'} not available on this gateway`
    const message =
      routes.size === 0 ? reason : `${reason}; ${routesRunPhrase([...routes])} without ${pronoun}`
    return new NotSupported(message, { ...locationOf(source), entity })
  })
}

function otherLines(uses: readonly Omission[]): string {
  const [, ...lines] = new Set(uses.map(({ source }) => String(locationOf(source).line)))
  if (lines.length === 0) return ''
  return ` here and in ${lines.length === 1 ? 'line' : 'lines'} ${joinWithAnd(lines)}`
}

function routesRunPhrase(routes: readonly FinalRow[]): string {
  const names = joinWithAnd(routes.map(nameOf))
  return routes.length === 1 ? `route ${names} runs` : `routes ${names} run`
}

/**
 * Names a route in a message. An unnamed route is identified by its line, or by its id if no file declares
 * it.
 */
function nameOf({ row, entry }: FinalRow): string {
  if (typeof row.name === 'string') return row.name
  if (!entry) return String(row.id)
  const { file, line } = locationOf(entry.source)
  return `at ${file}:${line}`
}

class RouteFinder {
  readonly #plan: Plan
  readonly #all: readonly FinalRow[]
  readonly #byId: ReadonlyMap<Json | undefined, readonly FinalRow[]>
  readonly #byService: ReadonlyMap<Json | undefined, readonly FinalRow[]>
  /** The planned rows, keyed by their entry, by kind and id, and by kind and name. */
  readonly #rows = new Map<Entry | string, Row>()

  constructor(plan: Plan) {
    this.#plan = plan
    this.#all = plan.rowsOf('routes')
    this.#byId = Map.groupBy(this.#all, ({ row }) => row.id)
    this.#byService = Map.groupBy(this.#all, ({ row }) => row.service)
    for (const kind of ['routes', 'services', 'plugins']) {
      for (const { row, entry } of plan.rowsOf(kind)) {
        if (entry) this.#rows.set(entry, row)
        for (const key of [row.id, row.name]) if (key) this.#rows.set(`${kind} ${key}`, row)
      }
    }
  }

  /** Returns the routes whose requests the omitted entity would have affected. */
  routesOf({ group, name, source, parent }: Omission): readonly FinalRow[] {
    if (group === 'plugins') return this.#routesInScope(this.#scopeOf(source, parent))
    if (group === 'vaults') return this.#referringTo(textOf(membersOf(source).get('prefix')))
    const items = [...membersOf(source).values()].filter(({ value }) => isObject(value))
    switch (name) {
      case 'filter_chains':
        return items.flatMap((chain) => this.#routesInScope(this.#scopeOf(chain, parent)))
      case 'partials':
        return parent?.entity.name === 'plugins' ? this.#routesInScope(this.#rows.get(parent)) : []
      default:
        return []
    }
  }

  /**
   * Returns a plugin's `enabled`, `route` and `service`, or undefined if its route or service does not exist.
   */
  #scopeOf(source: Member, parent: Entry | undefined): JsonObject | undefined {
    const members = membersOf(source)
    const scope: Record<string, Json> = { enabled: members.get('enabled')?.value ?? true }
    for (const field of ['route', 'service']) {
      const kind = `${field}s`
      const key = parent?.entity.name === kind ? parent : referenceKey(kind, members.get(field))
      if (key === undefined) continue
      const id = this.#rows.get(key)?.id
      if (id === undefined) return undefined
      scope[field] = id
    }
    return scope
  }

  #routesInScope(scope: JsonObject | undefined): readonly FinalRow[] {
    if (!scope || scope.enabled === false) return []
    if (scope.route) return this.#byId.get(scope.route) ?? []
    return scope.service ? (this.#byService.get(scope.service) ?? []) : this.#all
  }

  #referringTo(prefix: string | undefined): readonly FinalRow[] {
    const refers = ({ row }: FinalRow) => JSON.stringify(row.config).includes(`{vault://${prefix}/`)
    const plugins = this.#plan.rowsOf('plugins').filter(refers)
    return [...new Set(plugins.map(({ row }) => this.#routesInScope(row)))].flat()
  }
}

function referenceKey(kind: string, member: Member | undefined): string | undefined {
  const inner = membersOf(member)
  const text = textOf(inner.get('id') ?? inner.get('name') ?? member)
  return text === undefined ? undefined : `${kind} ${text}`
}
