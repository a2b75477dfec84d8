// The HTTP exchanges of a day of autoscaling. All times are milliseconds on the monotonic clock of the test.

export interface Exchange {
  readonly sentAt: number
  readonly endedAt: number
  /** 0 if no response came. */
  readonly status: number
}

/** A request to the Admin API. No key is written twice. */
export interface Write extends Exchange {
  readonly kind: 'addition' | 'revocation'
  readonly key: string
  /** The items of `X-Troop-Lagging`. */
  readonly lagging: readonly string[]
}

/** A request with an API key to the proxy of a machine. */
export interface Call extends Exchange {
  readonly host: string
  readonly key: string
}

/** A request that removes the row of a machine's node. */
export interface Removal extends Exchange {
  readonly host: string
}

/** A request for `/health`. */
export interface Probe extends Exchange {
  readonly host: string
  readonly health?: {
    readonly ready?: boolean
    readonly reason?: string
    readonly copy?: string
    /** Milliseconds since the node was last certain to have all changes. */
    readonly freshness?: number | null
    readonly datastore?: { readonly reachable: boolean; readonly condition?: string }
  }
}

export interface History {
  readonly writes: Write[]
  readonly calls: Call[]
  readonly removals: Removal[]
  readonly probes: Probe[]
}

/** The state after the last repair and the last write. */
export interface FinalState {
  /** The keys that existed before the first write. */
  readonly initialKeys: readonly string[]
  /** The keys that the Admin API lists. */
  readonly storedKeys: ReadonlySet<string>
  readonly calls: readonly Call[]
}
