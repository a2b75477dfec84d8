// Compares the local copies of all nodes with Postgres, one step at a time. This node reads a few pages, and
// sends their digests to all nodes at once, so that few writes come in between. The caller keeps the cursor.
import { z } from 'zod'
import { describeError } from '../../base/errors.ts'
import type { Position } from '../../base/stamp.ts'
import type { CopySource } from '../../catalog/catalog-copy.ts'
import { loggedOf, pageBytesMax } from '../../catalog/local-copy/copied-rows.ts'
import { CopyUnusable } from '../../catalog/local-copy/errors.ts'
import type { LocalCopy } from '../../catalog/local-copy/local-copy.ts'
import { type RowRange, rangeOf } from '../../catalog/local-copy/row-range.ts'
import type { QueryHandlers } from '../../cluster/cluster-query.ts'
import type { QueryableCluster } from '../../cluster/query-definition.ts'
import type { Table } from '../../model/tables/define.ts'
import {
  type CopyComparisonResult,
  type CopyCursor,
  type CopyStep,
  type CopyStepRequest,
  copyComparisonResult,
  copyCursor,
  notCompared,
} from '../../reports/copy-comparison.ts'
import type { NodeReply } from '../../reports/node-reports.ts'

export interface CopyVerifierDeps {
  readonly source: Pick<CopySource, 'entities' | 'read'>
  /** Undefined if this node has no local copy. */
  readonly copy: Pick<LocalCopy, 'verify'> | undefined
  readonly cluster: QueryableCluster
  readonly waitForPosition: (position: Position, limitMs: number) => Promise<void>
  /** See `CopyOptions`. */
  readonly pageRows: number | undefined
}

const method = 'compare-copy'

/** Wire format: fields may only be added. */
const compareParams = z.object({
  ranges: z.array(
    copyCursor.extend({
      end: z.string().nullable(),
      rows: z.int().min(0).max(10_000),
      digest: z.string(),
      position: z.int(),
    }),
  ),
  /** The tables that the steps cover together. */
  tables: z.array(z.string()),
  limitMs: z.number(),
})

/** More pages save round trips, but each write during a step makes all nodes read its page from Postgres. */
const pagesPerStep = 5

export class CopyVerifier {
  readonly answers: QueryHandlers = { [method]: (params) => this.#handleCompare(compareParams.parse(params)) }
  readonly #deps: CopyVerifierDeps
  /** The size of the page that would have followed the last step. */
  #nextSize: number | undefined

  constructor(deps: CopyVerifierDeps) {
    this.#deps = deps
  }

  /** @throws the error of a read from the datastore */
  async step({ from, skipped, limitMs }: CopyStepRequest): Promise<CopyStep> {
    const { source, cluster } = this.#deps
    const tables = loggedOf(source.entities()).toSorted((a, b) => (a.name < b.name ? -1 : 1))
    const ranges = await this.#readRanges(tables, from)
    const params = { ranges, tables: tables.map(({ name }) => name), limitMs }
    const replies = await cluster.queryAll(method, params, {
      limitMs,
      only: ({ name }) => !skipped.includes(name),
    })
    return {
      next: cursorAfter(ranges.at(-1), tables),
      rows: ranges.reduce((sum, { rows }) => sum + rows, 0),
      verdicts: Object.fromEntries([...replies].map(([node, reply]) => [node, resultOf(reply)])),
    }
  }

  async #readRanges(tables: readonly Table[], from: CopyCursor | undefined): Promise<RowRange[]> {
    const { source, pageRows = 1000 } = this.#deps
    const ranges: RowRange[] = []
    let rowsLeft = pagesPerStep * pageRows
    let size = (from && this.#nextSize) ?? pageRows
    for (let cursor = from ?? startOf(tables[0]); cursor && rowsLeft > 0; ) {
      const { entity, after } = cursor
      const table = tables.find(({ name }) => name === entity)
      if (!table) throw new TypeError(`this node has no table ${entity}`)
      const page = await source.read(table, { after, size, bytesMax: pageBytesMax })
      const range = rangeOf(cursor, page, size)
      ranges.push(range)
      rowsLeft -= page.isCut ? pageRows : range.rows
      // Postgres also has to measure the rows that it cuts off a page.
      size = range.end ? Math.min(pageRows, 2 * range.rows) : pageRows
      cursor = cursorAfter(range, tables)
    }
    this.#nextSize = size
    return ranges
  }

  async #handleCompare({
    ranges,
    tables,
    limitMs,
  }: z.infer<typeof compareParams>): Promise<CopyComparisonResult> {
    const { source, copy, waitForPosition } = this.#deps
    if (!copy) return notCompared('the node keeps none')
    const result: CopyComparisonResult = { rows: 0, wrong: {} }
    await waitForPosition(Math.max(0, ...ranges.map(({ position }) => position)), limitMs)
    const localTables = loggedOf(source.entities()).map(({ name }) => name)
    for (const range of ranges.filter(({ entity }) => localTables.includes(entity))) {
      try {
        const wrong = await copy.verify(range)
        if (wrong > 0) result.wrong[range.entity] = (result.wrong[range.entity] ?? 0) + wrong
        result.rows += range.rows
      } catch (error) {
        if (!(error instanceof CopyUnusable)) throw error
        // The other tables are still compared, since they may be used for requests.
        result.obstacle ??= describeError(error)
      }
    }
    const unread = localTables.find((name) => !tables.includes(name))
    return unread ? { ...result, obstacle: `run the command on a node that has the table ${unread}` } : result
  }
}

function startOf(table: Table | undefined): CopyCursor | undefined {
  return table && { entity: table.name, after: null }
}

function cursorAfter(range: RowRange | undefined, tables: readonly Table[]): CopyCursor | undefined {
  if (range?.end) return { entity: range.entity, after: range.end }
  return startOf(range && tables.find(({ name }) => name > range.entity))
}

function resultOf(reply: NodeReply): CopyStep['verdicts'][string] {
  if ('value' in reply)
    return (
      copyComparisonResult.safeParse(reply.value).data ?? {
        error: 'this version cannot understand its response',
      }
    )
  return reply
}
