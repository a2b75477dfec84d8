// The last requests that the gateway has refused. Recording is cheap, since floods consist of such requests.
import type { RefusedRequest } from '../base/cluster-activity.ts'
import type { Row } from '../base/json.ts'
import type { IncomingRequest } from './request.ts'
import { referenceTo } from './routing/route-comparison.ts'
import { parseTarget } from './url.ts'

export const refusalsMax = 100

/** Clients choose host and path, and all refusals of a node must fit into one message. */
const textMax = 500

export interface Refused {
  readonly incoming: IncomingRequest
  readonly id: string | undefined
  readonly route: Row | null | undefined
  readonly status: number
  readonly plugin: string | undefined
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
  /** A ring. */
  #entries: Entry[] = []
  #next = 0

  record({ incoming, id, route, status, plugin }: Refused): void {
    const { receivedAt: at, method, encrypted, target } = incoming
    const host = incoming.headers.get('host')
    this.#entries[this.#next] = { at, method, encrypted, host, target, id, route, status, plugin }
    this.#next = (this.#next + 1) % refusalsMax
  }

  /** Returns the requests since the last call, oldest first. */
  take(): readonly RefusedRequest[] {
    const taken = [...this.#entries.slice(this.#next), ...this.#entries.slice(0, this.#next)]
    this.#entries = []
    this.#next = 0
    return taken.map(describe)
  }
}

function describe({ at, id, method, encrypted, host, target, route, status, plugin }: Entry): RefusedRequest {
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
  }
}

/** @param bytes  one character for each byte */
function textOf(bytes: string): string {
  return Buffer.from(bytes.slice(0, textMax), 'latin1').toString()
}
