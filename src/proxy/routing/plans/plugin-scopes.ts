// The plugins without a consumer, by what they are for, and Kong's choice among the configurations of one plugin.
import type { Row } from '../../../base/json.ts'
import { GroupedRows } from './grouped-rows.ts'

/** Lists by the id of the route, else of the service, else ''. */
export class PluginScopes extends GroupedRows {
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

  #count({ name }: Row, change: number): void {
    this.#countsByName.set(name, (this.#countsByName.get(name) ?? 0) + change)
  }
}

function scopeOf({ route, service }: Row): string {
  return String(route ?? service ?? '')
}

/**
 * Returns for each plugin the most specific configuration that is enabled.
 * @param rows  for one consumer, or without a consumer
 */
export function selectPlugins(rows: readonly Row[], route: Row | null, service: Row | null): readonly Row[] {
  if (rows.length === 0) return []
  const chosen = new Map<string, Row>()
  for (const row of rows) {
    if (row.enabled === false || !isFor(row.route, route) || !isFor(row.service, service)) continue
    const other = chosen.get(row.name as string)
    if (!other || precedence(row) > precedence(other)) chosen.set(row.name as string, row)
  }
  return [...chosen.values()]
}

function isFor(id: Row[string] | undefined, row: Row | null): boolean {
  return id == null || id === row?.id
}

function precedence({ route, service, consumer }: Row): number {
  const sum = (service == null ? 0 : 1) + (route == null ? 0 : 2) + (consumer == null ? 0 : 4)
  return precedences[sum] as number
}

/** A configuration for a consumer alone stands below one for a route and a service. */
const precedences = [0, 1, 2, 4, 3, 5, 6, 7]
