// Plugin rows grouped by scope (consumer, consumer group, route, service or global), and Kong's precedence
// rules among the configurations of one plugin.

import type { PluginRow, ServiceRow } from '../../../model/entity-rows.ts'
import { precedenceOf } from '../../../model/plugin-precedence.ts'
import type { Route } from '../router/route.ts'
import { GroupedRows } from './grouped-rows.ts'

/**
 * Groups rows by the id of their consumer or consumer group, else route, else service. Global plugins have
 * the key ''.
 */
export class PluginScopes extends GroupedRows<PluginRow> {
  /** A new object after each change of a group's plugin. */
  groupsVersion: object | undefined
  /** `scoped` counts the rows for a route or a service. */
  readonly #countsByName = new Map<string, { readonly count: number; readonly scoped: number }>()

  constructor(mapMax: number) {
    super(scopeOf, mapMax)
  }

  hasName(name: string): boolean {
    return Boolean(this.#countsByName.get(name)?.count)
  }

  /** Returns the names of the plugins that are configured for a route or a service. */
  scopedNames(): string[] {
    return [...this.#countsByName].flatMap(([name, { scoped }]) => (scoped > 0 ? name : []))
  }

  /** Returns a new object after each change of a row with this name. */
  versionOf(name: string): object | undefined {
    return this.#countsByName.get(name)
  }

  /** Returns the rows of one plugin. Scans the entire table. */
  named(name: string): PluginRow[] {
    return [...this.all()].filter((row) => row.name === name)
  }

  override insert(row: PluginRow): void {
    super.insert(row)
    this.#count(row, 1)
  }

  override remove(id: string): void {
    const row = this.get(id)
    if (row) this.#count(row, -1)
    super.remove(id)
  }

  #count({ name, consumer_group, route, service }: PluginRow, change: number): void {
    if (consumer_group) this.groupsVersion = {}
    const { count = 0, scoped = 0 } = this.#countsByName.get(name) ?? {}
    this.#countsByName.set(name, { count: count + change, scoped: scoped + (route || service ? change : 0) })
  }
}

function scopeOf({ consumer, consumer_group, route, service }: PluginRow): string {
  return consumer ?? consumer_group ?? route ?? service ?? ''
}

/**
 * Returns for each plugin the most specific configuration that is enabled. If several are equally specific,
 * the first one wins.
 * @param rows  the rows without a consumer scope, plus those of one consumer and its groups
 */
export function selectPlugins(
  rows: readonly PluginRow[],
  route: Route | null,
  service: ServiceRow | null,
): readonly PluginRow[] {
  if (rows.length === 0) return []
  const chosen = new Map<string, PluginRow>()
  for (const row of rows) {
    if (!applies(row, route, service)) continue
    const other = chosen.get(row.name)
    if (!other || precedenceOf(row) > precedenceOf(other)) chosen.set(row.name, row)
  }
  return [...chosen.values()]
}

/** Returns the configurations that `selectPlugins` has passed over for `chosen`, the highest first. */
export function outrankedBy(
  chosen: PluginRow,
  rows: readonly PluginRow[],
  route: Route | null,
  service: ServiceRow | null,
): PluginRow[] {
  return rows
    .filter((row) => row !== chosen && row.name === chosen.name && applies(row, route, service))
    .sort((a, b) => precedenceOf(b) - precedenceOf(a))
}

function applies(row: PluginRow, route: Route | null, service: ServiceRow | null): boolean {
  return row.enabled !== false && isFor(row.route, route) && isFor(row.service, service)
}

function isFor(id: string | null | undefined, row: Route | ServiceRow | null): boolean {
  return id == null || id === row?.id
}
