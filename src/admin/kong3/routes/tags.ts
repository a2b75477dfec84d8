// /tags: which rows have which tags.
import type { RouterContext } from '@koa/router'
import { z } from 'zod'
import type { Json } from '../../../base/json.ts'
import type { RowSearch, Store } from '../../../datastore/rows/store.ts'
import { schemaViolation } from '../../../model/errors.ts'
import { Fault, RecordFaults } from '../../../model/fault.ts'
import type { Entity } from '../../../model/schema.ts'
import { tableOf } from '../../../model/stored.ts'
import type { Table } from '../../../model/tables/define.ts'
import { isUuid } from '../../../model/tables/uuid.ts'
import { count, listOf, text } from '../../../reports/member-types.ts'
import { type AdminOperation, jsonResponse, pathParameter } from '../../server/admin-operation.ts'
import { send } from '../../server/reply.ts'
import { pageEnd, pageSchema, parseOffset, parseSize } from '../listing.ts'
import { notFoundResponse, rejectWith } from '../rejections.ts'

/**
 * A position in the list of tags. It comes after all tags of earlier entity types, all tags of rows up to the
 * id `after`, and `skipped` more tags.
 */
type TagCursor = readonly [entity: string, after: string | null, skipped: number]

const taggedRow = z.object({ entity_name: text, entity_id: text, tag: text })
const tagCounts = z.object({ total: count, data: listOf(z.object({ tag: text, rows: count })) })

interface Tagged {
  readonly row: z.infer<typeof taggedRow>
  /** The cursor just after this tag. */
  readonly end: TagCursor
}

/** The Admin UI offers these as links, and more would fill the screen. */
const maxCountedTags = 200

export function tagRoutes(
  store: Store,
  rowSearch: RowSearch,
  entities: Iterable<Entity>,
): readonly AdminOperation[] {
  const tagged = [...entities].filter(({ fields }) => fields.tags)
  const tables = new Map(tagged.map((entity) => [entity.name, tableOf(entity)]))
  const names = [...tables.keys()].sort()

  const list = async (ctx: RouterContext, tag?: string): Promise<void> => {
    const size = parseSize(ctx)
    const isValidCursor = ([name, after, skipped]: readonly Json[]) =>
      names.includes(name as string) && (after === null || isUuid(after)) && Number.isInteger(skipped)
    const start = parseOffset(ctx, isValidCursor) as TagCursor | null
    const found: Tagged[] = []
    for (const name of names.slice(start ? names.indexOf(start[0]) : 0)) {
      const from = name === start?.[0] ? start : ([name, null, 0] as const)
      found.push(...(await readTags(store, tables.get(name) as Table, from, size + 1 - found.length, tag)))
      if (found.length > size) break
    }
    const page = found.slice(0, size)
    const last = found.length > size ? (page.at(-1)?.end ?? null) : null
    send(ctx, 200, { data: page.map(({ row }) => row), ...pageEnd(ctx, last) })
  }

  const responses = {
    200: jsonResponse('A page of results', pageSchema(taggedRow)),
    400: 'A parameter is invalid',
  }
  return [
    {
      method: 'get',
      path: '/tags',
      summary: 'Lists all entity tags',
      right: 'read',
      responses,
      handle: (ctx) => list(ctx),
    },
    {
      method: 'post',
      path: '/tags',
      summary: 'Always rejected: tags are written as part of their entities',
      responses: { 400: 'Always' },
      handle: () => rejectWith(schemaViolation(RecordFaults.of({ tags: new Fault('plugin', readOnly) }))),
    },
    {
      method: 'get',
      path: '/tags/:tag',
      summary: 'Lists the entities that have a tag',
      right: 'read',
      parameters: [pathParameter('tag', 'the tag, exactly as it appears on entities')],
      responses,
      handle: (ctx) => list(ctx, ctx.params.tag),
    },
    {
      method: 'get',
      path: '/tag-counts/:entity',
      summary: 'Counts the entities of one type, in total and for each of the most common tags',
      right: 'read',
      parameters: [pathParameter('entity', 'e.g. `routes`')],
      responses: {
        200: jsonResponse('The counts', tagCounts),
        404: 'The entity type does not exist or does not support tags',
      },
      async handle(ctx) {
        const name = ctx.params.entity as string
        const table = tables.get(name) ?? rejectWith(notFoundResponse)
        send(ctx, 200, {
          total: await store.count(table),
          data: await rowSearch.countTags(table, maxCountedTags),
        })
      },
    },
  ]
}

const readOnly = 'does not support insert/upsert/update/delete operations'

async function readTags(
  store: Store,
  table: Table,
  [entity, start, skipped]: TagCursor,
  limit: number,
  tag: string | undefined,
): Promise<readonly Tagged[]> {
  // With an empty list, the filter matches every row that has tags.
  const wanted = { every: tag === undefined ? [] : [tag] }
  const found: Tagged[] = []
  let after = start
  for (let isLast = false; !isLast && found.length < skipped + limit; ) {
    const rows = await store.listById(table, { columns: ['id', 'tags'], tags: wanted, after, size: limit })
    for (const { id, tags } of rows) {
      const shown = (tags as readonly string[]).filter((one) => tag === undefined || one === tag)
      for (const [at, one] of shown.entries()) {
        const row = { entity_name: entity, entity_id: id as string, tag: one }
        found.push({ row, end: [entity, after, at + 1] })
      }
      after = id as string
    }
    isLast = rows.length < limit
  }
  return found.slice(skipped, skipped + limit)
}
