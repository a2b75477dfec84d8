// Finds the security plugins that a route, a service or a consumer used to have, and that an undo does not
// restore along with it.
//
// decK and operators delete an entity piece by piece, starting with its plugins. So security plugins that
// were removed shortly before the entity count too.

import { isDeepStrictEqual } from 'node:util'
import type { Json, Row } from '../../base/json.ts'
import { joinWithAnd } from '../../base/list.ts'
import type { Position } from '../../base/stamp.ts'
import type { LoggedChange } from '../../event-log/event-pages.ts'
import type { ConsumerRow, PluginRow, RouteRow, ServiceRow, Unchecked } from '../../model/entity-rows.ts'
import { callersOf } from '../../model/plugin-precedence.ts'
import { gatewayTables } from '../../model/stored.ts'
import {
  appliesToRoute,
  lastOfEach,
  type RouteScope,
  SecurityPluginIndex,
} from '../declarative/guards/guards.ts'
import type { PluginRoles } from '../declarative/guards/plugin-roles.ts'
import { hasSameSettings } from '../declarative/guards/security-comparison.ts'
import { rowsOf } from '../declarative/guards/typed-rows.ts'
import type { StoredRows } from '../declarative/planning/matching.ts'
import type { ChangeLog } from './change-log.ts'
import { readTables, type TableEvent } from './change-search.ts'

/**
 * A security plugin counts as lost if it was removed at most this long before the undone changes. A route
 * that ran longer without it is assumed to be open on purpose. The longest decK sync takes minutes.
 */
const lookBackMs = 3_600_000

const pluginTable = gatewayTables.plugins.name
const membershipKinds = ['acls', 'consumer_group_consumers']
const groupTables = membershipKinds.map((kind) => `gateway_${kind}`)
const consumerTable = gatewayTables.consumers.name
const routingTables = [gatewayTables.routes.name, gatewayTables.services.name]

/**
 * The event log's entries for plugins, groups and their owners, from before the undone changes until now.
 * Each table's events are in log order.
 */
export interface SecurityHistory {
  readonly events: readonly TableEvent[]
  /** The positions of the first and the last event that the undo reverts. */
  readonly first: Position
  readonly last: Position
}

export const emptySecurityHistory: SecurityHistory = { events: [], first: 0, last: 0 }

/** @param consumers  the consumers that the undo restores; an import can log millions of others */
export async function readSecurityHistory(
  changeLog: ChangeLog,
  undone: readonly LoggedChange[],
  head: Position,
  consumers: readonly string[],
): Promise<SecurityHistory> {
  const [first, last] = [undone[0], undone.at(-1)] as [LoggedChange, LoggedChange]
  const after = (await changeLog.positionAt(first.at - lookBackMs)) ?? (await changeLog.ends()).oldest
  const window = { after: Math.min(after, first.position - 1), until: head }
  const general = await readTables(changeLog, [pluginTable, ...routingTables], window)
  const ofConsumers =
    consumers.length > 0
      ? await readTables(changeLog, [consumerTable, ...groupTables], window, consumers)
      : []
  return { events: [...general, ...ofConsumers], first: first.position, last: last.position }
}

type Id = Json | undefined

interface PluginEvent extends TableEvent {
  readonly old: PluginRow | null
  readonly new: PluginRow | null
}

/** A security plugin, or a membership in an acl group or a consumer group. */
type LostRow = Unchecked<PluginRow> & { readonly group?: Json }

interface Loss<Lost extends Row = LostRow> {
  readonly row: Lost
  /** The event that has removed or altered it. */
  readonly event: TableEvent | undefined
}

/**
 * The methods return a phrase such as `key-auth, which mira deleted in change 7`, or undefined if nothing is
 * lost.
 */
export class PreviousSecurityPlugins {
  readonly #before: SecurityPluginIndex
  readonly #planned: SecurityPluginIndex
  /** The last event that changed or deleted each plugin, by the plugin's id. */
  readonly #lastEvents: ReadonlyMap<Id, TableEvent>
  /**
   * The security plugins that were removed up to the last undone event, by the id of their consumer, route or
   * service.
   */
  readonly #removed: ReadonlyMap<Id, readonly Loss<PluginRow>[]>
  /** The memberships that were removed and that the undo does not restore, by the consumer's id. */
  readonly #groupsLeft: ReadonlyMap<Id, readonly Loss[]>
  /**
   * The position at which a route, a service or a consumer was created, by its id. Files derive ids from
   * names, so earlier events with that id belong to a deleted row of the same name.
   */
  readonly #createdAt: ReadonlyMap<Id, Position>

  /** @param final  the rows after the undo; `planned` indexes their security plugins */
  constructor(
    { events, first, last }: SecurityHistory,
    stored: StoredRows,
    final: StoredRows,
    planned: SecurityPluginIndex,
  ) {
    const { roles } = planned
    const eventsOf = (...tables: readonly string[]) => events.filter(({ entity }) => tables.includes(entity))
    const plugins = eventsOf(pluginTable) as PluginEvent[]
    const since = plugins.filter(({ position }) => position >= first)
    this.#before = new SecurityPluginIndex(
      new Map([['plugins', rewind(rowsOf(stored, 'plugins'), since)]]),
      roles,
    )
    this.#planned = planned
    this.#lastEvents = new Map(plugins.map((event) => [event.old?.id, event]))

    const plannedScopes = new Set(planned.all.map(scopeKeyOf))
    // A change between the undone ones can add a security plugin, which `#before` then lacks.
    const added = new Set(since.filter(({ position }) => position <= last).map((event) => event.new?.id))
    const wasThere = ({ position, old }: PluginEvent) => position <= last || added.has(old?.id)
    const removed = plugins
      .filter((event) => removesSecurityPlugin(event, roles) && wasThere(event))
      .map(toLoss<PluginRow>)
    this.#removed = Map.groupBy(
      lastOfEach(removed, ({ row }) => scopeKeyOf(row)).filter(
        ({ row }) => !plannedScopes.has(scopeKeyOf(row)),
      ),
      ({ row }) => callersOf(row) ?? row.route ?? row.service ?? null,
    )
    const memberships = new Set(membershipKinds.flatMap((kind) => final.get(kind) ?? []).map(membershipOf))
    const left = eventsOf(...groupTables)
      .filter(({ old, position }) => old && position <= last)
      .map(toLoss<LostRow>)
    this.#groupsLeft = Map.groupBy(
      left.filter(({ row }) => !memberships.has(membershipOf(row))),
      ({ row }) => row.consumer,
    )
    const creations = eventsOf(consumerTable, ...routingTables).filter(
      ({ old, position }) => !old && position < first,
    )
    this.#createdAt = new Map(creations.map((event) => [event.new?.id, event.position]))
  }

  /**
   * Describes the security plugins that the route had before the undone changes, and that other changes have
   * removed or altered.
   */
  lostByRoute(route: RouteRow): string | undefined {
    return this.#missingOn(route, this.#hadBefore(route))
  }

  lostByRestoredRoute(route: RouteRow): string | undefined {
    const subjects = [null, route.service ?? undefined, route.id]
    const removed = subjects.flatMap((subject) => this.#lostBy(route, this.#removed.get(subject)))
    return this.#missingOn(route, [
      ...removed.filter(({ row }) => appliesToRoute(row, route)),
      ...this.#hadBefore(route),
    ])
  }

  lostByRestoredService(service: ServiceRow): string | undefined {
    const anyRoute = { service: service.id }
    return this.#missingOn(anyRoute, this.#lostBy(service, this.#removed.get(service.id)))
  }

  /**
   * @param isDenied  whether membership in an acl group, or in the consumer group with this id, can restrict
   *   access
   */
  lostByRestoredConsumer(consumer: ConsumerRow, isDenied: (group: Id) => boolean): string | undefined {
    const bans =
      this.#groupsLeft.get(consumer.id)?.filter(({ row }) => isDenied(row.group ?? row.consumer_group)) ?? []
    return describe(this.#lostBy<LostRow>(consumer, [...(this.#removed.get(consumer.id) ?? []), ...bans]))
  }

  /** Leaves out the losses from before the owner was created. */
  #lostBy<Lost extends Row>(
    owner: RouteRow | ServiceRow | ConsumerRow,
    losses: readonly Loss<Lost>[] = [],
  ): Loss<Lost>[] {
    const createdAt = this.#createdAt.get(owner.id) ?? 0
    return losses.filter(({ event }) => event && event.position > createdAt)
  }

  #hadBefore(route: RouteRow): Loss<PluginRow>[] {
    const securityPlugins = this.#before.runningOn(route).filter(this.#before.roles.isSecurityPlugin)
    return securityPlugins.map((row) => ({ row, event: this.#lastEvents.get(row.id) }))
  }

  #missingOn(route: RouteScope, losses: readonly Loss<PluginRow>[]): string | undefined {
    const remaining = this.#planned.runningOn(route)
    const replaces = (other: PluginRow, lostPlugin: PluginRow) =>
      hasSameSettings(other, lostPlugin) && isDeepStrictEqual(other.protocols, lostPlugin.protocols)
    return describe(losses.filter(({ row }) => !remaining.some((other) => replaces(other, row))))
  }
}

/** Returns the rows as they were before the events. */
function rewind(rows: readonly PluginRow[], events: readonly PluginEvent[]): PluginRow[] {
  const byId = new Map(rows.map((row) => [row.id, row]))
  for (const { old, new: next } of events.toReversed()) {
    if (next) byId.delete(next.id)
    if (old) byId.set(old.id, old)
  }
  return [...byId.values()]
}

/** True if the event deletes a security plugin, disables it or moves it. */
function removesSecurityPlugin({ old, new: next }: PluginEvent, { isSecurityPlugin }: PluginRoles): boolean {
  return (
    old !== null &&
    isSecurityPlugin(old) &&
    !(next && isSecurityPlugin(next) && scopeKeyOf(next) === scopeKeyOf(old))
  )
}

function toLoss<Lost extends Row>(event: TableEvent): Loss<Lost> {
  return { row: event.old as Lost, event }
}

function scopeKeyOf({ name, route, service, consumer, consumer_group }: PluginRow): string {
  return [name, route, service, consumer, consumer_group].join(' ')
}

function membershipOf({ consumer, group, consumer_group }: LostRow): string {
  return `${consumer} ${group ?? consumer_group}`
}

function describe(losses: readonly Loss[]): string | undefined {
  if (losses.length === 0) return undefined
  const names = new Set(
    losses.map(({ row }) => (row.name as string | undefined) ?? `group ${row.group ?? row.consumer_group}`),
  )
  const events = losses.flatMap(({ event }) => event ?? [])
  const byAct = Map.groupBy(
    events,
    ({ actor, new: next }) => `${actor ?? 'someone'} ${next ? 'changed' : 'deleted'}`,
  )
  const causes = [...byAct].map(([act, events]) => {
    const changes = [...new Set(events.map(({ change }) => String(change)))]
    return `${act} in ${changes.length === 1 ? 'change' : 'changes'} ${joinWithAnd(changes)}`
  })
  return `${joinWithAnd([...names])}${causes.length > 0 ? `, which ${joinWithAnd(causes)}` : ''}`
}
