// Exports the stored rows as a file that Kong, decK and Troop can read.
//
// Memory use does not grow with the number of consumers. A first on-disk sort groups each consumer with its
// credentials and plugins, and a second sort puts the resulting items into file order.

import { yieldToEventLoop } from '../../../base/event-loop.ts'
import type { Row } from '../../../base/json.ts'
import { ExternalSort } from '../../../base/os/external-sort.ts'
import type { Entity } from '../../../model/schema.ts'
import { maskRow } from '../../../model/secrets/masked-row.ts'
import { configuredKinds } from '../../../model/stored.ts'
import type { ReportedError } from '../../../reports/configuration-change.ts'
import type { RowBatchHandler } from '../configuration-reader.ts'
import { ownerFieldOf } from '../entry.ts'
import type { StoredRows } from '../planning/matching.ts'
import { referredKinds } from '../planning/relevant-rows.ts'
import { RowLabels } from '../planning/row-labels.ts'
import { UntaggedChildren } from '../untagged-children.ts'
import { headerOf, type ItemOptions, itemsOf } from './file-items.ts'
import { yamlOf } from './item-yaml.ts'

export interface ExportOptions extends ItemOptions {
  /** The directory for temporary files. */
  readonly dir: string
}

/** Receives the next chunk of a file. Every chunk ends at a line break. */
export type WriteText = (text: string) => Promise<void> | void

/**
 * Separates the fields of a sort record. JSON and YAML escape this character, and it sorts before all
 * characters that they emit.
 */
const separator = '\x01'

/** Matches UUIDs. The lookahead also finds overlapping ones. */
const idPattern = /(?=([\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}))/g

const chunkLength = 2 ** 16

/**
 * @param scan  passes all rows to its callback, in any order
 * @returns  the warnings
 * @throws {RowUnopened} if a secret cannot be decrypted, since a file with a masked or missing row could be
 *   mistaken for the complete configuration
 */
export async function exportGateway(
  options: ExportOptions,
  scan: (onRows: RowBatchHandler) => Promise<unknown>,
  write: WriteText,
): Promise<ReportedError[]> {
  await using items = new ExternalSort(options.dir)
  const warnings = await new Exporter(options, items).collect(scan)
  const kinds = configuredKinds(options.entities)
  let [chunk, lastRank] = [yamlOf(headerOf(options)), '']
  for await (const records of items.sorted())
    for (const record of records) {
      const [rank = '', , text] = record.split(separator)
      chunk += rank === lastRank ? text : `${kinds[Number(rank)]}:\n${text}`
      lastRank = rank
      if (chunk.length < chunkLength) continue
      await write(chunk)
      chunk = ''
    }
  await write(chunk)
  return warnings
}

class Exporter {
  readonly #options: ExportOptions
  readonly #kinds: readonly string[]
  readonly #items: ExternalSort
  readonly #children: UntaggedChildren
  /** The rows that stay in memory: entities without a consumer, and the targets of foreign keys. */
  readonly #inMemoryRows: ReadonlyMap<string, Row[]>
  readonly #labels: RowLabels
  /** The UUIDs that appear in plugin configurations. */
  readonly #idsInPluginConfigs = new Set<unknown>()

  constructor(options: ExportOptions, items: ExternalSort) {
    this.#options = options
    this.#kinds = configuredKinds(options.entities)
    this.#items = items
    this.#children = new UntaggedChildren(options, 'export')
    this.#inMemoryRows = new Map(this.#kinds.map((kind) => [kind, []]))
    this.#labels = new RowLabels(options.entities, (kind) => this.#inMemoryRows.get(kind) ?? [])
  }

  /** Adds all items to the external sort `#items`, and returns the warnings. */
  async collect(scan: (onRows: RowBatchHandler) => Promise<unknown>): Promise<ReportedError[]> {
    await using consumerRows = new ExternalSort(this.#options.dir)
    await scan((kind, rows) => consumerRows.add(rows.flatMap((row) => this.#collectRow(kind, row))))
    const unowned = [...this.#inMemoryRows].map(
      ([kind, rows]) => [kind, rows.filter((row) => !this.#ownerOf(kind, row))] as const,
    )
    await this.#add(new Map(unowned))
    let group = { owner: '', rows: new Map<string, Row[]>() }
    for await (const records of consumerRows.sorted()) {
      for (const record of records) {
        const [owner = '', rank, rowJson = ''] = record.split(separator)
        if (owner !== group.owner) {
          await this.#add(group.rows)
          group = { owner, rows: new Map() }
        }
        const kind = this.#kinds[Number(rank)] as string
        const rows = group.rows.get(kind) ?? []
        rows.push(JSON.parse(rowJson))
        group.rows.set(kind, rows)
      }
      await yieldToEventLoop()
    }
    await this.#add(group.rows)
    return this.#children.describe()
  }

  /**
   * Keeps a row in memory if needed. Returns its sort record if it belongs to a consumer, and an empty list
   * otherwise.
   */
  #collectRow(kind: string, stored: Row): string[] {
    const { entities, isMasked } = this.#options
    const row = isMasked ? maskRow(entities.get(kind) as Entity, stored) : stored
    if (kind === 'plugins')
      for (const [, id] of JSON.stringify(row.config).matchAll(idPattern)) this.#idsInPluginConfigs.add(id)
    const owner = this.#ownerOf(kind, row)
    if (!owner || referredKinds(entities).has(kind)) this.#inMemoryRows.get(kind)?.push(row)
    return owner ? [[owner, this.#rankOf(kind), JSON.stringify(row)].join(separator)] : []
  }

  async #add(rows: StoredRows): Promise<void> {
    const labels = new RowLabels(this.#options.entities, (kind) => rows.get(kind) ?? [], this.#labels)
    for (const [kind, batch] of rows) this.#children.add(kind, batch, labels)
    const records = itemsOf(rows, labels, this.#idsInPluginConfigs, this.#options).map(
      ({ kind, sortKey, fields, marked }) => {
        // The indentation of a multi-line string depends on its depth, so serialize the item inside a list
        // and strip the wrapper.
        const text = yamlOf({ list: [fields] }, marked).slice('list:\n'.length)
        return [this.#rankOf(kind), sortKey, text].join(separator)
      },
    )
    await this.#items.add(records)
  }

  #ownerOf(kind: string, row: Row): unknown {
    const field = ownerFieldOf(this.#options.entities.get(kind) as Entity)
    return field && row[field]
  }

  /** Returns a string that sorts in the order of `#kinds`. */
  #rankOf(kind: string): string {
    return String(this.#kinds.indexOf(kind)).padStart(4, '0')
  }
}
