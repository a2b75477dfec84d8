// Finds the parts of an undo that can let requests pass that are refused now. In doubt a change counts as one: a needless
// question costs less than an open route.
import { isDeepStrictEqual } from 'node:util'
import type { Json, Row } from '../base/json.ts'
import { joinWithAnd } from '../base/list.ts'
import { isCredential } from '../declarative/entry.ts'
import type { StoredRows } from '../declarative/matching.ts'
import type { Change } from '../declarative/plan.ts'
import type { Entity } from '../model/schema.ts'
import type { Opening } from '../reports/undo.ts'
import { Guards, isGuard } from './guards.ts'
import type { Inverse } from './inverse.ts'
import { canShadow, matchingFields } from './route-overlap.ts'

export interface OpeningOptions {
  readonly entities: ReadonlyMap<string, Entity>
  readonly stored: StoredRows
  /** The plugins as they were before the changes. Only an undo that `restoresAccess` needs them. */
  readonly formerPlugins: readonly Row[]
  readonly nowMs: number
}

/** These fields have no effect on a request. */
const descriptiveFields = ['tags', 'instance_name', 'created_at']

/** These fields decide which requests reach which server, by the kind of their entity. */
const accessFields: Readonly<Record<string, readonly string[]>> = {
  routes: [...matchingFields, 'service'],
  services: ['enabled', 'host', 'port', 'path'],
}

/** So many pairs of routes take about a second. Beyond that, any two routes count as overlapping. */
const routePairsMax = 5_000_000

export function findOpenings(inverse: Inverse, options: OpeningOptions): Opening[] {
  const finder = new OpeningFinder(inverse, options)
  return inverse.changes.flatMap((change) => finder.openingOf(change) ?? [])
}

/** Whether the change brings back a way for requests to reach a server. */
export function restoresAccess({ kind, before, after, fields }: Change): boolean {
  const deciding = accessFields[kind]
  if (!deciding || !after) return false
  return !before || fields.some((field) => deciding.includes(field))
}

class OpeningFinder {
  readonly #inverse: Inverse
  readonly #options: OpeningOptions
  readonly #former: Guards
  readonly #now: Guards
  readonly #afterwards: Guards
  /** As they are afterwards. */
  readonly #routesByService: ReadonlyMap<Json | undefined, readonly Row[]>
  readonly #deletedIds: ReadonlySet<unknown>
  readonly #canShadow: typeof canShadow

  constructor(inverse: Inverse, options: OpeningOptions) {
    const { changes, final } = inverse
    const routes = final.get('routes') ?? []
    this.#inverse = inverse
    this.#options = options
    this.#former = new Guards(new Map([['plugins', options.formerPlugins]]))
    this.#now = new Guards(options.stored)
    this.#afterwards = new Guards(final)
    this.#routesByService = Map.groupBy(routes, ({ service }) => service)
    this.#deletedIds = new Set(changes.filter(({ after }) => !after).map(({ before }) => before?.id))
    const pairs = changes.filter(({ kind }) => kind === 'routes').length * routes.length
    this.#canShadow = pairs > routePairsMax ? () => true : canShadow
  }

  openingOf(change: Change): Opening | undefined {
    const { action, kind: entity, label, before, after, fields } = change
    if (action === 'update' && fields.every((field) => descriptiveFields.includes(field))) return undefined
    const isAboutGuard = ['plugins', 'routes', 'services'].includes(entity)
    const effect = isAboutGuard ? this.#effectOnGuards(change) : this.#effectOnCredentials(change)
    if (effect === undefined) return undefined
    const id = (before ?? after)?.id as string
    return { kind: isAboutGuard ? 'guard' : 'credential', entity, id, label, message: `${label} ${effect}` }
  }

  #effectOnGuards(change: Change): string | undefined {
    if (change.kind === 'plugins') return this.#effectOfPlugin(change)
    return change.kind === 'routes' ? this.#effectOfRoute(change) : this.#effectOfService(change)
  }

  /** The routes of a service that comes back have changes of their own. */
  #effectOfService(change: Change): string | undefined {
    const { before, after, fields } = change
    if (!before || !after || !restoresAccess(change)) return undefined
    for (const route of this.#routesByService.get(after.id) ?? []) {
      const moved = fields.includes('enabled') && this.#effectOfSwitch(after, route)
      if (moved) return moved
      const lost = after.enabled && this.#guardsLostSince(route)
      if (lost) return `is reached by ${this.#inverse.labels.of('routes', route)} without its former ${lost}`
    }
    return undefined
  }

  /** The routes of a disabled service take no requests. */
  #effectOfSwitch(service: Row, route: Row): string | undefined {
    return service.enabled ? this.#requestsTakenBy(route) : this.#requestsLostBy(route)
  }

  #effectOfPlugin({ before, after, fields }: Change): string | undefined {
    if (!before || !isGuard(before)) {
      const overridden = after && isGuard(after) ? this.#afterwards.overriddenBy(after) : []
      const wider = overridden.find((guard) => this.#now.has(guard))
      return wider && `applies in place of ${this.#inverse.labels.of('plugins', wider)}`
    }
    if (after) return isGuard(after) ? `gets its former ${joinWithAnd(fields)}` : 'is switched off'
    // The change of a deleted route tells where its requests go.
    const losesSubject = [before.route, before.service, before.consumer].some((id) =>
      this.#deletedIds.has(id),
    )
    return losesSubject ? undefined : 'is deleted'
  }

  #effectOfRoute(change: Change): string | undefined {
    const { before, after } = change
    if (!after) return before && this.#requestsLostBy(before)
    if (!restoresAccess(change)) return undefined
    const moved = (before && this.#requestsLostBy(before)) ?? this.#requestsTakenBy(after)
    if (moved) return moved
    const lost = this.#guardsLostSince(after)
    return lost ? `comes back without its former ${lost}` : undefined
  }

  #requestsLostBy(route: Row): string | undefined {
    if (this.#now.runningOn(route).length === 0) return undefined
    for (const group of this.#afterwards.routeGroups) {
      const heir = group.find((other) => this.#canShadow(route, other))
      const lost = heir && this.#guardsLost(route, heir)
      if (!lost) continue
      if (heir.id === route.id) return `runs without its ${lost}`
      return `can leave requests to ${this.#inverse.labels.of('routes', heir)}, which lacks its ${lost}`
    }
    return undefined
  }

  #requestsTakenBy(route: Row): string | undefined {
    for (const group of this.#now.routeGroups) {
      const owner = group.find((other) => this.#canShadow(route, other))
      const lost = owner && this.#guardsLost(owner, route)
      if (lost)
        return `can take requests of ${this.#inverse.labels.of('routes', owner)}, and lacks its ${lost}`
    }
    return undefined
  }

  /** Names the guards that a request no longer meets if it goes to the route `to`. The text is empty if it meets all. */
  #guardsLost(from: Row, to: Row): string {
    // A guard that the undo itself changes has an opening of its own.
    const replaces = (other: Row, guard: Row) =>
      (other.id === guard.id || hasSameSettings(other, guard)) &&
      protocolsMissed(to, other).every((protocol) => protocolsMissed(from, guard).includes(protocol))
    return nameLost(this.#now.runningOn(from), this.#afterwards.runningOn(to), replaces)
  }

  /** Names the guards that the route had before the changes, and that later changes have removed or altered. */
  #guardsLostSince(route: Row): string {
    const replaces = (other: Row, guard: Row) =>
      hasSameSettings(other, guard) && isDeepStrictEqual(other.protocols, guard.protocols)
    return nameLost(this.#former.runningOn(route), this.#afterwards.runningOn(route), replaces)
  }

  #effectOnCredentials({ kind, before, after, fields }: Change): string | undefined {
    const { entities, nowMs } = this.#options
    if (kind === 'vaults') return after && 'gives its former secrets'
    if (!isCredential(entities.get(kind) as Entity)) return undefined
    if (after) {
      if (after.expires_at && Number(after.expires_at) <= nowMs) return undefined
      return before ? `is valid with its former ${joinWithAnd(fields)}` : 'is valid again'
    }
    const liftsBan =
      kind === 'acls' && !this.#deletedIds.has(before?.consumer) && this.#now.denies(before?.group)
    return liftsBan ? 'is deleted, and an acl plugin denies this group' : undefined
  }
}

function nameLost(
  guards: readonly Row[],
  remaining: readonly Row[],
  replaces: (other: Row, guard: Row) => boolean,
): string {
  const lost = guards.filter((guard) => !remaining.some((other) => replaces(other, guard)))
  return lost.length > 0 ? joinWithAnd(lost.map(({ name }) => name as string)) : ''
}

function hasSameSettings(one: Row, other: Row): boolean {
  return one.name === other.name && isDeepStrictEqual(one.config, other.config)
}

/** Returns the protocols of the route for which the guard does not run. */
function protocolsMissed(route: Row, guard: Row): string[] {
  const covered = (guard.protocols ?? []) as string[]
  return ((route.protocols ?? []) as string[]).filter((protocol) => !covered.includes(protocol))
}
