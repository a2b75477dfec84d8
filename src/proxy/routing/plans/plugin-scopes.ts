// The plugins without a consumer, by what they are for, and Kong's choice among the configurations of one
// plugin.

import type { Row } from '../../../base/json.ts'
import { precedenceOf } from '../../../model/plugin-precedence.ts'
import { GroupedRows } from './grouped-rows.ts'

/** Lists by the id of the consumer group, else of the route, else of the service, else ''. */
export class PluginScopes extends GroupedRows {
  /** A new object after each change of a group's plugin. */
  groupsVersion: object | undefined
  readonly #countsByName = new Map<unknown, number>()

  constructor(mapMax: number) {
    super(scopeOf, mapMax)
  }

  hasName(name: string): boolean {
    return Boolean(this.#countsByName.get(name))
  }

  /** Reads all rows. */
  named(name: string): Row[] {
    return [...this.all()].filter((row) => row.name === name)
  }

  override insert(row: Row): void {
    super.insert(row)
    this.#count(row, 1)
  }

  override remove(id: string): void {
    const row = this.get(id)
    if (row) this.#count(row, -1)
    super.remove(id)
  }

  #count({ name, consumer_group }: Row, change: number): void {
    if (consumer_group) this.groupsVersion = {}
    this.#countsByName.set(name, (this.#countsByName.get(name) ?? 0) + change)
  }
}

function scopeOf({ consumer_group, route, service }: Row): string {
  return String(consumer_group ?? route ?? service ?? '')
}

/**
 * Returns for each plugin the most specific configuration that is enabled, and the first of equal ones.
 * @param rows  for all callers, and for one consumer and its groups
 */
export function selectPlugins(rows: readonly Row[], route: Row | null, service: Row | null): readonly Row[] {
  if (rows.length === 0) return []
  const chosen = new Map<string, Row>()
  for (const row of rows) {
    if (row.enabled === false || !isFor(row.route, route) || !isFor(row.service, service)) continue
    const other = chosen.get(row.name as string)
    if (!other || precedenceOf(row) > precedenceOf(other)) chosen.set(row.name as string, row)
  }
  return [...chosen.values()]
}

function isFor(id: Row[string] | undefined, row: Row | null): boolean {
  return id == null || id === row?.id
}
