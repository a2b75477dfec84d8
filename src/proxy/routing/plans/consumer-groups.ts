// All consumer groups, kept in memory. There are too many memberships to preload, so those are looked up for
// each consumer.
import type { Row } from '../../../base/json.ts'
import type { View } from '../../../catalog/catalog.ts'
import type { ConsumerRow, Unchecked } from '../../../model/entity-rows.ts'
import { gatewayTables } from '../../../model/stored.ts'
import { lookupBy } from '../../../model/tables/define.ts'
import { isUuid } from '../../../model/tables/uuid.ts'
import { andThen, type GroupFinder } from '../../../plugins/api/plugin.ts'

const memberships = gatewayTables.consumer_group_consumers
const byConsumer = lookupBy(memberships, 'consumer')
const noGroups: readonly Row[] = []

export class ConsumerGroups implements GroupFinder {
  /** A new object after each change. */
  version: object = {}
  readonly #rows = new Map<string, Row>()

  get size(): number {
    return this.#rows.size
  }

  get(id: string): Row | undefined {
    return this.#rows.get(id)
  }

  all(): Iterable<Row> {
    return this.#rows.values()
  }

  insert(row: Row): void {
    this.#rows.set(row.id as string, row)
    this.version = {}
  }

  remove(id: string): void {
    this.#rows.delete(id)
    this.version = {}
  }

  of(view: View, { id }: Unchecked<ConsumerRow>): readonly Row[] | Promise<readonly Row[]> {
    // A plugin can create a synthetic consumer, whose id is not a UUID and would cause an error in Postgres.
    if (this.size === 0 || !isUuid(id)) return noGroups
    return andThen(view.many(memberships, byConsumer, id), (rows) =>
      rows
        .map(({ consumer_group }) => this.get(consumer_group as string))
        .filter((group) => group !== undefined)
        .sort(byName),
    )
  }
}

/** Compares by UTF-16 code units, so that all nodes agree in any locale. */
function byName(one: Row, other: Row): number {
  return (one.name as string) < (other.name as string) ? -1 : 1
}
