// Extra rows that every thread preloads, selected by name, although `Table.whole` (the filter for preloaded
// rows) excludes them. These are the per-consumer configurations of plugins that need all of their
// configurations. They are kept as a separate projected table.
import { isDeepStrictEqual } from 'node:util'
import type { Row } from '../base/json.ts'
import type { Stamped } from '../base/stamp.ts'
import type { StampedReader } from '../datastore/rows/store.ts'
import { lookupByName, namedPartOf, type Table } from '../model/tables/define.ts'
import { idOf } from './apply.ts'
import { isProjected, type Patch } from './projected-tables.ts'

export class NamedRows {
  readonly entity: Table
  readonly part: Table
  /** It only grows, since workers can still run the plugins from before a reload. */
  names: ReadonlySet<string>

  constructor(entity: Table, names: readonly string[]) {
    this.entity = entity
    this.part = { ...entity, name: namedPartOf(entity) }
    this.names = new Set(names)
  }

  readonly includes = (row: Row): boolean =>
    this.names.has(row.name as string) && !isProjected(this.entity, row)

  async read(store: StampedReader): Promise<Stamped<readonly Row[]>> {
    const keys = [...this.names].map((name) => [name])
    const { value, stamp } = await store.find(this.entity, lookupByName(this.entity), keys, 'primary')
    return { value: value.filter(this.includes), stamp }
  }

  /** Returns the patches that turn `current` into `rows`. */
  compare(current: ReadonlyMap<string, Row>, rows: readonly Row[]): Patch[] {
    const read = new Map(rows.map((row) => [idOf(row), row]))
    return [...new Set([...current.keys(), ...read.keys()])]
      .filter((id) => !isDeepStrictEqual(current.get(id), read.get(id)))
      .map((id) => ({ entity: this.part.name, id, row: read.get(id) ?? null }))
  }
}
