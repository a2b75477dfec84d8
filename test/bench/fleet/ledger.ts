// The acknowledged writes, and what each of them promises about the responses of a node.

export interface Acknowledged {
  /** A route or a key was created, or a key was revoked. */
  readonly kind: 'route' | 'key' | 'revocation'
  /** The name of the route, or the key. */
  readonly name: string
  /** The nodes that the response listed in `X-Troop-Lagging`. */
  readonly lagging: readonly string[]
}

/** The status that a request for the write's subject gets before the write, and after it. */
const statuses = {
  route: { before: 404, after: 204 },
  key: { before: 401, after: 204 },
  revocation: { before: 204, after: 401 },
}

export class Ledger {
  readonly writes: Acknowledged[] = []

  /**
   * Returns a write of `kind` that the node must serve, since the write's response did not list it as
   * lagging.
   * @param age  0 for the newest write; it wraps around after the oldest
   */
  owedBy(node: string, kind: Acknowledged['kind'], age = 0): Acknowledged | undefined {
    const ofKind = this.writes.filter((write) => write.kind === kind)
    // All keys but the newest may have been revoked since.
    const owed = (kind === 'key' ? ofKind.slice(-1) : ofKind).filter(({ lagging }) => !lagging.includes(node))
    return owed.at(-1 - (age % owed.length))
  }
}

/** Classifies the response to a request that was sent after the write was acknowledged. */
export function classifyResponse(
  { kind }: Acknowledged,
  status: number | string,
): 'right' | 'stale' | 'failed' {
  if (status === statuses[kind].after) return 'right'
  return status === statuses[kind].before ? 'stale' : 'failed'
}
