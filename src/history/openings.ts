// Finds the parts of an undo that can let requests pass that are refused now. In doubt a change counts as one: a needless
// question costs less than an open route.
import { isDeepStrictEqual } from 'node:util'
import type { Row } from '../base/json.ts'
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
  readonly nowMs: number
}

/** These fields have no effect on a request. */
const descriptiveFields = ['tags', 'instance_name', 'created_at']

/** So many pairs of routes take about a second. Beyond that, any two routes count as overlapping. */
const routePairsMax = 5_000_000

export function findOpenings(inverse: Inverse, options: OpeningOptions): Opening[] {
  const finder = new OpeningFinder(inverse, options)
  return inverse.changes.flatMap((change) => finder.openingOf(change) ?? [])
}

class OpeningFinder {
  readonly #inverse: Inverse
  readonly #options: OpeningOptions
  readonly #now: Guards
  readonly #afterwards: Guards
  readonly #deletedIds: ReadonlySet<unknown>
  readonly #canShadow: typeof canShadow

  constructor(inverse: Inverse, options: OpeningOptions) {
    const { changes, final } = inverse
    this.#inverse = inverse
    this.#options = options
    this.#now = new Guards(options.stored)
    this.#afterwards = new Guards(final)
    this.#deletedIds = new Set(changes.filter(({ after }) => !after).map(({ before }) => before?.id))
    const pairs = changes.filter(({ kind }) => kind === 'routes').length * this.#afterwards.routes.length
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

  /** The routes of a disabled service take no requests. */
  #effectOfService({ after, fields }: Change): string | undefined {
    if (!after || !fields.includes('enabled')) return undefined
    for (const route of this.#afterwards.routes.filter(({ service }) => service === after.id)) {
      const effect = after.enabled ? this.#requestsTakenBy(route) : this.#requestsLostBy(route)
      if (effect) return effect
    }
    return undefined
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

  #effectOfRoute({ action, before, after, fields }: Change): string | undefined {
    if (action === 'update' && !fields.some((field) => field === 'service' || matchingFields.includes(field)))
      return undefined
    return (before && this.#requestsLostBy(before)) ?? (after && this.#requestsTakenBy(after))
  }

  #requestsLostBy(route: Row): string | undefined {
    if (!this.#now.isGuarded(route)) return undefined
    for (const heir of this.#afterwards.routes) {
      const lost = this.#canShadow(route, heir) && this.#guardsLost(route, heir)
      if (!lost) continue
      if (heir.id === route.id) return `runs without its ${lost}`
      return `can leave requests to ${this.#inverse.labels.of('routes', heir)}, which lacks its ${lost}`
    }
    return undefined
  }

  #requestsTakenBy(route: Row): string | undefined {
    for (const owner of this.#now.guardedRoutes) {
      const lost = this.#canShadow(route, owner) && this.#guardsLost(owner, route)
      if (lost)
        return `can take requests of ${this.#inverse.labels.of('routes', owner)}, and lacks its ${lost}`
    }
    return undefined
  }

  /** Names the guards that a request no longer meets if it goes to the route `to`. The text is empty if it meets all. */
  #guardsLost(from: Row, to: Row): string {
    const remaining = this.#afterwards.runningOn(to)
    const lost = this.#now
      .runningOn(from)
      .filter((guard) => !remaining.some((other) => isSameGuard(guard, other)))
      .map(({ name }) => name as string)
    return lost.length > 0 ? joinWithAnd(lost) : ''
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

/** A guard that the undo itself changes has an opening of its own. */
function isSameGuard(one: Row, other: Row): boolean {
  return one.id === other.id || (one.name === other.name && isDeepStrictEqual(one.config, other.config))
}
