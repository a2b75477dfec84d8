// The last requests that were refused or have failed. Recording is cheap, since floods consist of such
// requests.

import { TroopError } from '../../base/errors.ts'
import { formatAddress } from '../../base/net/address.ts'
import type { ConsumerRow, NamedRow, Unchecked } from '../../model/entity-rows.ts'
import { Refusal } from '../../plugins/api/plugin.ts'
import { type RefusedRequest, shed } from '../../reports/cluster-activity.ts'
import { referenceTo } from '../../reports/reference.ts'
import { UpstreamFailed, unusableRowOf } from '../http/errors.ts'
import type { IncomingRequest } from '../http/request.ts'
import type { AttemptRecord } from '../http/upstream.ts'
import { parseTarget } from '../http/url.ts'
import { type Holder, holderName } from './holder.ts'

const refusalsMax = 100

/** So many of them may be older than the others, each as the last one of its route and status. */
const examplesMax = 50

/** Clients choose host and path, and all refusals of a node must fit into one message. */
const textMax = 500

/** Who has ended a request, and why. */
export interface Cause {
  readonly plugin?: string | undefined
  readonly reason?: string | undefined
}

export interface Refused extends Cause {
  readonly incoming: IncomingRequest
  readonly id: string | undefined
  readonly route: Partial<NamedRow> | null | undefined
  readonly consumer: Unchecked<ConsumerRow> | null | undefined
  readonly status: number
  /** The last one. */
  readonly attempt: AttemptRecord | undefined
  /** Set if the request was shed. */
  readonly crowdedBy?: Holder | undefined
}

/** Without the request itself, which would keep its connection and body in memory. */
interface Entry extends Omit<Refused, 'incoming'> {
  readonly at: number
  readonly method: string
  readonly encrypted: boolean
  readonly host: string | undefined
  readonly target: string
}

export class RecentRefusals {
  /** Oldest first. It is cut only now and then, which spreads the cost of that over many requests. */
  #entries: Entry[] = []

  record({ incoming, id, route, consumer, status, plugin, reason, attempt, crowdedBy }: Refused): void {
    const { receivedAt: at, method, encrypted, target } = incoming
    const host = incoming.headers.get('host')
    const entry = {
      at,
      method,
      encrypted,
      host,
      target,
      id,
      route,
      consumer,
      status,
      plugin,
      reason,
      attempt,
      crowdedBy,
    }
    if (this.#entries.push(entry) >= 3 * refusalsMax) this.#entries = keepRecent(this.#entries)
  }

  /** Returns the requests since the last call, oldest first. */
  take(): readonly RefusedRequest[] {
    const taken = keepRecent(this.#entries)
    this.#entries = []
    return taken.map(describe)
  }
}

/**
 * Returns the newest requests, among them the last one of each route and status. So a flood on one route does
 * not hide why another one fails.
 * @param all  oldest first, as is the result
 */
export function keepRecent<One extends Pick<Refused, 'route' | 'status'>>(all: readonly One[]): One[] {
  const newestFirst = all.toReversed()
  const kinds = Map.groupBy(newestFirst, ({ route, status }) => `${route?.id} ${status}`)
  const kept = new Set([...kinds.values()].slice(0, examplesMax).map(([newest]) => newest))
  for (const one of newestFirst) if (kept.size < refusalsMax) kept.add(one)
  return all.filter((one) => kept.has(one))
}

/** Returns a word for an error. Its message is not kept, since that may quote the request. */
export function reasonOf(error: unknown): string | undefined {
  if (error === undefined || error instanceof Refusal) return undefined
  if (error instanceof UpstreamFailed) return error.reason
  if (unusableRowOf(error)) return 'row-unusable'
  return error instanceof TroopError ? error.code : 'unexpected'
}

function describe(entry: Entry): RefusedRequest {
  const { at, id, method, encrypted, host, target, route, consumer, status, plugin, reason, attempt } = entry
  const { path = '', authority } = parseTarget(target) ?? {}
  return {
    at,
    id: id ?? null,
    method: textOf(method),
    scheme: encrypted ? 'https' : 'http',
    // A target in absolute form may have a login.
    host: textOf(authority?.replace(/^.*@/, '') ?? host ?? ''),
    path: textOf(path),
    route: route ? referenceTo(route) : null,
    status,
    plugin: plugin ?? null,
    reason: reason ?? null,
    address: attempt ? formatAddress({ host: attempt.address, port: attempt.port }) : null,
    consumer: consumer ? { id: String(consumer.id), name: consumerName(consumer) } : null,
    ...(entry.crowdedBy && { reason: shed, crowded_by: holderName(entry.crowdedBy) }),
  }
}

function consumerName({ username }: Unchecked<ConsumerRow>): string | null {
  return typeof username === 'string' && username.length <= textMax ? username : null
}

/** @param bytes  one character for each byte */
function textOf(bytes: string): string {
  return Buffer.from(bytes.slice(0, textMax), 'latin1').toString()
}
