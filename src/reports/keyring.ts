// The keyring as the Admin API shows it. No report has a key, only ids. Members are only ever added.

export type KeyReport = {
  readonly id: string
  /** The nodes that have it in their settings. */
  readonly nodes: readonly string[]
  /** For a former key: the log has events under it up to this position. Otherwise null. */
  readonly needed_until: number | null
}

export type ActivationReport = {
  /** Null if the keyring is being switched off. */
  readonly key: string | null
  readonly done: number
  /** Null while the activation waits for open writes. */
  readonly rows: number | null
}

export type KeyringReport = {
  readonly active: string | null
  /** The position of the last activation in the log, or 0. */
  readonly position: number
  /** The keys of the answering node. */
  readonly ids: readonly string[]
  /** The active key, the keys that any node has, and those that the log needs. */
  readonly keys: readonly KeyReport[]
  /** The registered nodes, and those among them that have not answered. */
  readonly nodes: readonly string[]
  readonly unanswered: readonly string[]
  /** The number of rows that an activation would rewrite. Null while one runs on the answering node. */
  readonly rows: number | null
  readonly activation: ActivationReport | null
}

/** The response of `POST /keyring/activate`. */
export type Activated = {
  readonly active: string | null
  readonly rows: number
  /** False if the cluster's key was not replaced, so that `troop cluster rotate-key` is due. */
  readonly cluster_key_replaced: boolean
}
