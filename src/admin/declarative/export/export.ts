// Exports the stored rows as a file that Kong, decK and Troop can read.
//
// Its memory does not grow with the number of consumers. One sort on disk brings each consumer together with
// its credentials and plugins, and a second one puts the resulting items into the order of the file.

import { yieldToEventLoop } from '../../../base/event-loop.ts'
import type { Row } from '../../../base/json.ts'
import { ExternalSort } from '../../../base/os/external-sort.ts'
import type { Entity } from '../../../model/schema.ts'
import { maskRow } from '../../../model/secrets/masked-row.ts'
import { configuredKinds } from '../../../model/stored.ts'
import type { ReportedError } from '../../../reports/configuration-change.ts'
import type { TakeKind } from '../configuration-reader.ts'
import { ownerFieldOf } from '../entry.ts'
import { referredKinds } from '../planning/concerned-rows.ts'
import type { StoredRows } from '../planning/matching.ts'
import { RowLabels } from '../planning/row-labels.ts'
import { UntaggedChildren } from '../untagged-children.ts'
import { headerOf, type ItemOptions, itemsOf } from './file-items.ts'
import { yamlOf } from './item-yaml.ts'

export interface ExportOptions extends ItemOptions {
  readonly nowMs: number
  /** For temporary files. */
  readonly dir: string
}

/** Takes the next part of a file. A part ends with a line. */
export type WriteText = (text: string) => Promise<void> | void

/** Divides the fields of a record. JSON and YAML escape it, and it sorts before all their characters. */
const separator = '\x01'

/** Finds overlapping ids, too. */
const idPattern = /(?=([\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}))/g

const partCharacters = 2 ** 16

/**
 * @param scan  passes on the rows, in any order
 * @returns  the warnings
 * @throws {RowUnopened} since a file with masks, or without the row, would pass for the configuration
 */
export async function exportGateway(
  options: ExportOptions,
  scan: (take: TakeKind) => Promise<unknown>,
  write: WriteText,
): Promise<ReportedError[]> {
  await using items = new ExternalSort(options.dir)
  const warnings = await new Exporter(options, items).collect(scan)
  const kinds = configuredKinds(options.entities)
  let [part, lastRank] = [yamlOf(headerOf(options)), '']
  for await (const records of items.sorted())
    for (const record of records) {
      const [rank = '', , text] = record.split(separator)
      part += rank === lastRank ? text : `${kinds[Number(rank)]}:\n${text}`
      lastRank = rank
      if (part.length < partCharacters) continue
      await write(part)
      part = ''
    }
  await write(part)
  return warnings
}

class Exporter {
  readonly #options: ExportOptions
  readonly #kinds: readonly string[]
  readonly #items: ExternalSort
  readonly #children: UntaggedChildren
  /** The rows that stay in memory: entities without a consumer, and the targets of foreign keys. */
  readonly #held: ReadonlyMap<string, Row[]>
  readonly #labels: RowLabels
  /** The ids in the configurations of plugins. */
  readonly #mentioned = new Set<unknown>()

  constructor(options: ExportOptions, items: ExternalSort) {
    this.#options = options
    this.#kinds = configuredKinds(options.entities)
    this.#items = items
    this.#children = new UntaggedChildren(options, 'export')
    this.#held = new Map(this.#kinds.map((kind) => [kind, []]))
    this.#labels = new RowLabels(options.entities, (kind) => this.#held.get(kind) ?? [])
  }

  /** Adds all items to their sort, and returns the warnings. */
  async collect(scan: (take: TakeKind) => Promise<unknown>): Promise<ReportedError[]> {
    await using owned = new ExternalSort(this.#options.dir)
    await scan((kind, rows) => owned.add(rows.flatMap((row) => this.#take(kind, row))))
    const unowned = [...this.#held].map(
      ([kind, rows]) => [kind, rows.filter((row) => !this.#ownerOf(kind, row))] as const,
    )
    await this.#add(new Map(unowned))
    let group = { owner: '', rows: new Map<string, Row[]>() }
    for await (const records of owned.sorted()) {
      for (const record of records) {
        const [owner = '', rank, image = ''] = record.split(separator)
        if (owner !== group.owner) {
          await this.#add(group.rows)
          group = { owner, rows: new Map() }
        }
        const kind = this.#kinds[Number(rank)] as string
        const rows = group.rows.get(kind) ?? []
        rows.push(JSON.parse(image))
        group.rows.set(kind, rows)
      }
      await yieldToEventLoop()
    }
    await this.#add(group.rows)
    return this.#children.describe()
  }

  /** Returns the record of a row that belongs to a consumer. */
  #take(kind: string, stored: Row): string[] {
    const { entities, isMasked } = this.#options
    const row = isMasked ? maskRow(entities.get(kind) as Entity, stored) : stored
    if (kind === 'plugins')
      for (const [, id] of JSON.stringify(row.config).matchAll(idPattern)) this.#mentioned.add(id)
    const owner = this.#ownerOf(kind, row)
    if (!owner || referredKinds(entities).has(kind)) this.#held.get(kind)?.push(row)
    return owner ? [[owner, this.#rankOf(kind), JSON.stringify(row)].join(separator)] : []
  }

  async #add(rows: StoredRows): Promise<void> {
    const labels = new RowLabels(this.#options.entities, (kind) => rows.get(kind) ?? [], this.#labels)
    for (const [kind, some] of rows) this.#children.add(kind, some, labels)
    const records = itemsOf(rows, labels, this.#mentioned, this.#options).map(
      ({ kind, place, fields, marked }) => {
        // The indentation of a text with several lines depends on its depth, so the list is written too.
        const text = yamlOf({ list: [fields] }, marked).slice('list:\n'.length)
        return [this.#rankOf(kind), place, text].join(separator)
      },
    )
    await this.#items.add(records)
  }

  #ownerOf(kind: string, row: Row): unknown {
    const field = ownerFieldOf(this.#options.entities.get(kind) as Entity)
    return field && row[field]
  }

  /** Sorts as the kinds do. */
  #rankOf(kind: string): string {
    return String(this.#kinds.indexOf(kind)).padStart(4, '0')
  }
}
