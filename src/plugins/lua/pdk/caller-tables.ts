// The caller's consumer, credential and groups as Lua tables. In Kong they are ordinary tables, which code
// can change after it has assigned or read them. So a request keeps each table, and `writeBack` copies the
// changes to the request for later plugins.
import { isDeepStrictEqual } from 'node:util'
import QuickLRU from 'quick-lru'
import { isObject, type Row } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import { loggedRow } from '../../../model/logged-row.ts'
import type { Table } from '../../../model/tables/define.ts'
import type { PluginRequest } from '../../api/request.ts'
import { type AcceptedCredential, noteAccepted } from '../../kit/auth/authenticator.ts'
import { LuaFault } from '../runtime/errors.ts'
import type { LuaRuntime } from '../runtime/runtime.ts'
import { fromData, type HostValue, type LuaRef, LuaTable, toData } from '../runtime/values.ts'
import { toText } from '../strings.ts'

/** `groups` is in `ngx.ctx`, and `sharedGroups` in `kong.ctx.shared`. */
export type CallerPart = 'consumer' | 'credential' | 'groups' | 'sharedGroups'

export type TableRuntime = Pick<LuaRuntime<never>, 'hold' | 'copy' | 'broken' | 'tenants'>

interface HeldTable {
  readonly table: LuaRef | undefined
  /**
   * The request's value when it was last synchronized with the table. If the request has another, a plugin in
   * TypeScript has replaced it.
   */
  value: Row | readonly string[] | null
  /** The content of a row's table at that time. Undefined for a table that Lua has just assigned. */
  content?: unknown
}

/** Lua can keep a credential for later requests, so its runtime remembers the last ones that it has used. */
const originsMax = 5000
const originsIn = memoize(
  (_runtime: TableRuntime) => new QuickLRU<string, AcceptedCredential>({ maxSize: originsMax }),
)

/** Records that Lua has read a credential, so that a session which it starts ends with that credential. */
export function noteOrigin(runtime: TableRuntime, credential: Row, table: Table): void {
  originsIn(runtime).set(String(credential.id), { credential, table })
}

export class CallerTables {
  readonly #request: PluginRequest
  readonly #runtime: TableRuntime
  readonly #held = new Map<CallerPart, HeldTable>()

  constructor(request: PluginRequest, runtime: TableRuntime) {
    this.#request = request
    this.#runtime = runtime
  }

  get(part: CallerPart): LuaRef | undefined {
    const held = this.#current(part)
    if (part === 'sharedGroups') return held?.table ?? this.get('groups')
    if (held) return held.table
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
  writeBack(): void {
    this.#writeBackRow('consumer')
    this.#writeBackRow('credential')
    this.#writeBackGroups()
  }

  release(): void {
    for (const { table } of this.#held.values()) table?.release()
    this.#held.clear()
  }

  #writeBackRow(part: 'consumer' | 'credential'): void {
    const held = this.#current(part)
    if (!held) return
    const content = held.table ? toData(this.#runtime.copy(held.table)) : null
    if (isDeepStrictEqual(content, held.content)) return
    // Code may strip a row that it has read before it sends the row on. The caller stays the same.
    const id = held.content ? this.#request[part]?.id : undefined
    const row = content ? rowOf({ ...(id && { id }), ...content }) : null
    if (row && part === 'consumer' && typeof row.id !== 'string')
      throw new LuaFault('consumer must have an id')
    this.#request[part] = row
    const origin = part === 'credential' && row && originsIn(this.#runtime).get(String(row.id))
    if (origin) noteAccepted(this.#request, origin)
    Object.assign(held, { value: row, content })
  }

  /** As Kong's acl (kong/plugins/acl/groups.lua), it prefers the table in `kong.ctx.shared`. */
  #writeBackGroups(): void {
    const candidates = [this.#current('sharedGroups'), this.#current('groups')].filter(
      (held) => held !== undefined,
    )
    if (candidates.length === 0) return
    const table = candidates.find(({ table }) => table?.type === 'table')?.table
    const copy = table && this.#runtime.copy(table)
    const groups = copy instanceof LuaTable ? copy.list().map((name) => toText(String(name))) : null
    this.#request.authenticatedGroups = groups
    for (const held of candidates) held.value = groups
  }

  #current(part: CallerPart): HeldTable | undefined {
    const held = this.#held.get(part)
    return held?.value === this.#valueOf(part) ? held : undefined
  }

  #keep(part: CallerPart, held: HeldTable): void {
    this.#held.get(part)?.table?.release()
    this.#held.set(part, held)
  }

  #valueOf(part: CallerPart): HeldTable['value'] {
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
