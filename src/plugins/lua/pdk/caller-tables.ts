// The caller's consumer, credential and groups as tables of Lua. In Kong they are ordinary tables, which code
// can change after it has assigned or read them. So a request keeps each table, and `settle` copies the
// changes to the request for later plugins.
import { isDeepStrictEqual } from 'node:util'
import QuickLRU from 'quick-lru'
import { isObject, type Row } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import { loggedRow } from '../../../model/logged-row.ts'
import type { Table } from '../../../model/tables/define.ts'
import type { PluginRequest } from '../../api/request.ts'
import { type Accepted, noteAccepted } from '../../kit/auth/authenticator.ts'
import { LuaFault } from '../runtime/errors.ts'
import type { LuaRuntime } from '../runtime/runtime.ts'
import { fromData, type HostValue, type LuaRef, LuaTable, toData } from '../runtime/values.ts'
import { toText } from '../strings.ts'

/** `groups` stands in `ngx.ctx`, and `sharedGroups` in `kong.ctx.shared`. */
export type CallerPart = 'consumer' | 'credential' | 'groups' | 'sharedGroups'

export type TableRuntime = Pick<LuaRuntime<never>, 'hold' | 'copy' | 'broken' | 'tenants'>

interface Kept {
  readonly table: LuaRef | undefined
  /**
   * The request's value at the last exchange. If the request has another, a plugin in TypeScript has replaced
   * it.
   */
  value: Row | readonly string[] | null
  /** The content of a row's table at that time. Undefined for a table that Lua has just assigned. */
  content?: unknown
}

/** Lua can keep a credential for later requests, so its runtime remembers the last ones that it has used. */
const originsMax = 5000
const originsIn = memoize((_runtime: TableRuntime) => new QuickLRU<string, Accepted>({ maxSize: originsMax }))

/** Records that Lua has read a credential, so that a session which it starts ends with that credential. */
export function noteOrigin(runtime: TableRuntime, credential: Row, table: Table): void {
  originsIn(runtime).set(String(credential.id), { credential, table })
}

export class CallerTables {
  readonly #request: PluginRequest
  readonly #runtime: TableRuntime
  readonly #kept = new Map<CallerPart, Kept>()

  constructor(request: PluginRequest, runtime: TableRuntime) {
    this.#request = request
    this.#runtime = runtime
  }

  get(part: CallerPart): LuaRef | undefined {
    const kept = this.#current(part)
    if (part === 'sharedGroups') return kept?.table ?? this.get('groups')
    if (kept) return kept.table
    const value = this.#valueOf(part)
    if (!value) return undefined
    const table = this.#runtime.hold(
      part === 'groups' ? fromData(value, undefined) : tableOfRow(value as Row),
    )
    this.#keep(part, { table, value, content: toData(this.#runtime.copy(table)) })
    return table
  }

  set(part: CallerPart, table: LuaRef | undefined): void {
    if (table && table.type !== 'table' && (part === 'consumer' || part === 'credential'))
      throw new LuaFault(`${part} must be a table or nil`)
    // The groups of `ngx.ctx` count again if the shared ones are removed.
    if (part === 'sharedGroups' && !this.get('groups')) this.set('groups', undefined)
    this.#keep(part, { table, value: this.#valueOf(part) })
  }

  /** @throws {LuaFault} for a consumer without an id */
  settle(): void {
    this.#settleRow('consumer')
    this.#settleRow('credential')
    this.#settleGroups()
  }

  release(): void {
    for (const { table } of this.#kept.values()) table?.release()
    this.#kept.clear()
  }

  #settleRow(part: 'consumer' | 'credential'): void {
    const kept = this.#current(part)
    if (!kept) return
    const content = kept.table ? toData(this.#runtime.copy(kept.table)) : null
    if (isDeepStrictEqual(content, kept.content)) return
    // Code may strip a row that it has read before it sends the row on. The caller stays the same.
    const id = kept.content ? this.#request[part]?.id : undefined
    const row = content ? rowOf({ ...(id && { id }), ...content }) : null
    if (row && part === 'consumer' && typeof row.id !== 'string')
      throw new LuaFault('consumer must have an id')
    this.#request[part] = row
    const origin = part === 'credential' && row && originsIn(this.#runtime).get(String(row.id))
    if (origin) noteAccepted(this.#request, origin)
    Object.assign(kept, { value: row, content })
  }

  /** As Kong's acl (kong/plugins/acl/groups.lua), it prefers the table in `kong.ctx.shared`. */
  #settleGroups(): void {
    const places = [this.#current('sharedGroups'), this.#current('groups')].filter(
      (kept) => kept !== undefined,
    )
    if (places.length === 0) return
    const table = places.find(({ table }) => table?.type === 'table')?.table
    const copy = table && this.#runtime.copy(table)
    const groups = copy instanceof LuaTable ? copy.list().map((name) => toText(String(name))) : null
    this.#request.authenticatedGroups = groups
    for (const kept of places) kept.value = groups
  }

  #current(part: CallerPart): Kept | undefined {
    const kept = this.#kept.get(part)
    return kept?.value === this.#valueOf(part) ? kept : undefined
  }

  #keep(part: CallerPart, kept: Kept): void {
    this.#kept.get(part)?.table?.release()
    this.#kept.set(part, kept)
  }

  #valueOf(part: CallerPart): Kept['value'] {
    return part === 'consumer' || part === 'credential'
      ? this.#request[part]
      : this.#request.authenticatedGroups
  }
}

/**
 * As Kong's entities (kong/db/schema/init.lua), the table lacks empty fields, and has a table with an `id`
 * for each reference.
 */
export function tableOfRow(row: Row | null): HostValue {
  if (!row) return undefined
  const { consumer } = row
  return fromData(
    { ...loggedRow(row), ...(typeof consumer === 'string' && { consumer: { id: consumer } }) },
    undefined,
  )
}

function rowOf(content: Row): Row {
  return isObject(content.consumer) ? { ...content, consumer: content.consumer.id ?? null } : content
}
