// Kong's paths for memberships, which show the row at the other end: the consumers of a group, and the groups
// of a consumer. The membership itself is an entity like any other, with the paths that follow from its
// declaration.
import type { RouterContext } from '@koa/router'
import type { Json, Row } from '../../../base/json.ts'
import type { IdPage } from '../../../datastore/rows/store.ts'
import { consumerGroups, memberships } from '../../../model/entities/consumer-groups.ts'
import { consumers } from '../../../model/entities/consumers.ts'
import type { Entity } from '../../../model/schema.ts'
import { hasAllTags, tableOf } from '../../../model/stored.ts'
import { isUuid } from '../../../model/tables/uuid.ts'
import { type AdminOperation, jsonResponse, queryParameter } from '../../server/admin-operation.ts'
import { entityTag, sendTagged } from '../../server/entity-tag.ts'
import { send, sendInPieces } from '../../server/reply.ts'
import { EntityApi, type EntityApiOptions, type WriteHandler } from '../entity-api.ts'
import type { EntityReader } from '../entity-reader.ts'
import { parentParameters } from '../entity-routes.ts'
import { pageEnd, parseOffset, parseSize, parseTags, queryOf } from '../listing.ts'
import { notFoundResponse, rejectWith } from '../rejections.ts'

/** One end of a membership. */
interface MembershipEnd {
  readonly entity: Entity
  /** The field of the membership that refers to it. */
  readonly field: string
  /** The request body property that identifies it. */
  readonly input: string
}

const groupEnd: MembershipEnd = { entity: consumerGroups, field: 'consumer_group', input: 'group' }
const consumerEnd: MembershipEnd = { entity: consumers, field: 'consumer', input: 'consumer' }

/**
 * The most memberships that one request may write, since each takes several SQL statements. A file can write
 * any number in a single statement.
 */
const maxWrittenMemberships = 1000
const readBatchSize = 1000

/** Returns `routes` with the paths of memberships, and with the members in the response for one group. */
export function withMembershipRoutes(
  routes: readonly AdminOperation[],
  options: EntityApiOptions,
): readonly AdminOperation[] {
  if (options.model.entities.get(consumerGroups.name) !== consumerGroups) return routes
  const groupApi = new MembershipApi(options, groupEnd, consumerEnd)
  const consumerApi = new MembershipApi(options, consumerEnd, groupEnd)
  const option = queryParameter('list_consumers', '`false` omits the members', { type: 'boolean' })
  const withMembers = (route: AdminOperation): AdminOperation =>
    route.method === 'get' && route.path === pathOf(groupEnd)
      ? {
          ...route,
          parameters: [...(route.parameters ?? []), option],
          handle: (ctx) => groupApi.showOwner(ctx),
        }
      : route
  return [...routes.map(withMembers), ...groupApi.routes(), ...consumerApi.routes()]
}

/** Serves the memberships of an owner: the group or consumer that the path starts with. */
class MembershipApi {
  readonly #api: EntityApi
  readonly #own: MembershipEnd
  readonly #other: MembershipEnd

  constructor(options: EntityApiOptions, own: MembershipEnd, other: MembershipEnd) {
    this.#api = new EntityApi(options)
    this.#own = own
    this.#other = other
  }

  routes(): readonly AdminOperation[] {
    const { name } = this.#other.entity
    const list = `${pathOf(this.#own)}/${name}`
    const item = `${list}/:${name}`
    const object = { type: 'object' }
    const route = (
      method: AdminOperation['method'],
      path: string,
      summary: string,
      handle: AdminOperation['handle'],
    ): AdminOperation => ({
      method,
      path,
      summary,
      handle,
      parameters: parentParameters(path),
      right: method === 'get' ? 'read' : 'consumers',
      ...(method === 'post' && { body: { json: object, form: object } }),
      responses: {
        ...(method === 'get' && { 200: jsonResponse('The entities', object) }),
        ...(method === 'post' && {
          201: jsonResponse('Both sides of the membership', object),
          409: 'The membership already exists',
        }),
        ...(method === 'delete' && { 204: { description: 'The membership was removed' } }),
        404: 'The group, consumer or membership was not found',
      },
    })
    return [
      route('get', list, `Lists the ${name} linked to it by memberships`, (ctx) => this.#list(ctx)),
      route('post', list, `Adds memberships for the names or ids in \`${this.#other.input}\``, (ctx) =>
        this.#add(ctx),
      ),
      route('delete', list, 'Removes all of its memberships', (ctx) => this.#removeAll(ctx)),
      route('get', item, `Retrieves one of the ${name} linked to it by a membership`, (ctx) =>
        this.#show(ctx),
      ),
      route('delete', item, 'Removes one membership', (ctx) => this.#remove(ctx)),
    ]
  }

  /**
   * Kong wraps the row, and decK reads the members from here. The plain fields serve clients that treat all
   * entities alike.
   */
  async showOwner(ctx: RouterContext): Promise<void> {
    const reader = this.#api.readerFor(ctx)
    const owner = await findIn(ctx, reader, this.#own)
    const { name } = this.#other.entity
    const others = queryOf(ctx)[`list_${name}`] !== 'false' && { [name]: this.#readAll(reader, owner) }
    const body = { ...owner, [this.#own.field]: owner }
    // The ETag covers only the row, so it must not give 304 for a response with members.
    if (others) await sendInPieces(ctx, [body, others])
    else sendTagged(ctx, body, entityTag(owner))
  }

  /** Kong's Go client reads one page only, so the list is complete unless the query requests paging. */
  async #list(ctx: RouterContext): Promise<void> {
    const reader = this.#api.readerFor(ctx)
    const owner = await findIn(ctx, reader, this.#own)
    const after = (parseOffset(ctx, ([id]) => isUuid(id))?.[0] ?? null) as string | null
    const tags = parseTags(ctx)
    const isPaged = after !== null || queryOf(ctx).size !== undefined
    if (!isPaged) return sendInPieces(ctx, [{ data: this.#readAll(reader, owner, tags), next: null }])
    const { rows, last } = await this.#readPage(reader, owner, after, parseSize(ctx), tags)
    send(ctx, 200, { data: rows, ...pageEnd(ctx, last === null ? null : [last]) })
  }

  async #show(ctx: RouterContext): Promise<void> {
    const { other } = await this.#findMembership(ctx, this.#api.readerFor(ctx))
    send(ctx, 200, { [this.#other.field]: other })
  }

  #add(ctx: RouterContext): Promise<void> {
    const [own, other] = [this.#own, this.#other]
    const add: WriteHandler = async (writer, _params, body) => {
      const owner = await findIn(ctx, writer, own)
      const added: Row[] = []
      for (const key of parseKeys(other.input, body.input[other.input])) {
        const row = await find(writer, other, key)
        const input = { [own.field]: { id: String(owner.id) }, [other.field]: { id: String(row.id) } }
        await writer.insert({ entity: memberships }, { input, isForm: false })
        added.push(row)
      }
      return { [own.field]: owner, [other.entity.name]: added }
    }
    return this.#api.write(ctx, 201, memberships, add, { itemField: other.input })
  }

  #remove(ctx: RouterContext): Promise<void> {
    return this.#api.write(ctx, 204, memberships, async (writer) => {
      const { id } = await this.#findMembership(ctx, writer)
      await writer.remove({ entity: memberships }, id)
      return null
    })
  }

  #removeAll(ctx: RouterContext): Promise<void> {
    return this.#api.write(ctx, 204, memberships, async (writer) => {
      const where = { [this.#own.field]: String((await findIn(ctx, writer, this.#own)).id) }
      const rows = await writer.listStored(memberships, {
        where,
        after: null,
        size: maxWrittenMemberships + 1,
      })
      assertWithinLimit(rows)
      for (const { id } of rows) await writer.remove({ entity: memberships }, String(id))
      return null
    })
  }

  async #findMembership(ctx: RouterContext, reader: EntityReader): Promise<{ id: string; other: Row }> {
    const owner = await findIn(ctx, reader, this.#own)
    const other = await findIn(ctx, reader, this.#other)
    const where = { [this.#own.field]: String(owner.id), [this.#other.field]: String(other.id) }
    const [membership] = await reader.listStored(memberships, { where, after: null, size: 1 })
    return membership ? { id: String(membership.id), other } : rejectWith(notFoundResponse)
  }

  async *#readAll(reader: EntityReader, owner: Row, tags?: IdPage['tags']): AsyncGenerator<readonly Row[]> {
    for (let after: string | null = null; ; ) {
      const { rows, last }: Page = await this.#readPage(reader, owner, after, readBatchSize, tags)
      yield rows
      if (last === null) return
      after = last
    }
  }

  async #readPage(
    reader: EntityReader,
    owner: Row,
    after: string | null,
    size: number,
    tags: IdPage['tags'],
  ): Promise<Page> {
    const { entity, field } = this.#other
    const where = { [this.#own.field]: String(owner.id) }
    const found = await reader.listStored(memberships, { where, after, size: size + 1 })
    const ids = found.slice(0, size).map((membership) => String(membership[field]))
    const stored = await this.#api.findByColumn(tableOf(entity), 'id', ids)
    const isListed = (row: Row) =>
      !tags ||
      ('some' in tags ? tags.some.some((tag) => hasAllTags(row, [tag])) : hasAllTags(row, tags.every))
    const rows = reader.showAll(entity, stored.filter(isListed), [])
    return { rows, last: found.length > size ? String(found[size - 1]?.id) : null }
  }
}

interface Page {
  readonly rows: readonly Row[]
  /** The id of the last membership, if others follow. */
  readonly last: string | null
}

function pathOf({ entity: { name } }: MembershipEnd): string {
  return `/${name}/:${name}`
}

function findIn({ params }: RouterContext, reader: EntityReader, end: MembershipEnd): Promise<Row> {
  return find(reader, end, params[end.entity.name] as string)
}

async function find(reader: EntityReader, { entity, input }: MembershipEnd, key: string): Promise<Row> {
  return (
    (await reader.find({ entity }, key)) ??
    rejectWith({ status: 404, body: { message: `No ${input} named '${key}'` } })
  )
}

function parseKeys(name: string, value: Json = []): readonly string[] {
  const keys = [value].flat()
  assertWithinLimit(keys)
  if (keys.length > 0 && keys.every((key) => typeof key === 'string')) return keys
  return rejectWith({
    status: 400,
    body: { message: `${name}: expected a name or an id, or a list of them` },
  })
}

function assertWithinLimit({ length }: readonly unknown[]): void {
  const message = `a request can change at most ${maxWrittenMemberships} memberships: apply a file, or delete the group`
  if (length > maxWrittenMemberships) rejectWith({ status: 400, body: { message } })
}
