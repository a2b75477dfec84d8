// The writes and reads of the clients during an injected fault. The datastore's event log shows what really
// happened. A register is a piece of configuration with one value at a time (registers.ts).

/** The result of a write, as reported to the client. */
export type Outcome =
  /** Committed, and every registered node has it. */
  | 'complete'
  /** Committed, but the response lists nodes that may lack it. */
  | 'incomplete'
  /** An error that guarantees that nothing was committed. */
  | 'refused'
  /** No response, or a response that reports an unknown outcome. */
  | 'unknown'

/** A write that sets a register to a value that it has never had. */
export interface Write {
  readonly register: string
  readonly value: string
  /** The index of the node that got the request. */
  readonly node: number
  readonly sentAt: number
  readonly endedAt: number
  readonly outcome: Outcome
  /** The nodes that the response listed as lagging. */
  readonly lagging: readonly number[]
}

/** The response to a proxied request, and the register value that it reveals. */
export interface ProxyResponse {
  readonly register: string
  readonly node: number
  readonly sentAt: number
  readonly endedAt: number
  /** The HTTP status, or the connection error. */
  readonly status: number | string
  /** The body of any status but 200. */
  readonly why?: string | undefined
  /** The value that is in effect, if the response reveals it. */
  readonly shown?: string | undefined
  /** A value that is not in effect, if the response reveals that. */
  readonly denied?: string | undefined
}

/** One change of a register, from the event log. */
export interface Committed {
  readonly register: string
  readonly value: string
  readonly position: number
}

/** A period in which a fault targets a node, so that its clients may see failures. */
export interface Affliction {
  readonly node: number
  readonly from: number
  to: number
}

export class History {
  readonly writes: Write[] = []
  readonly answers: ProxyResponse[] = []
  readonly afflictions: Affliction[] = []

  /** True if a fault targeted the responding node while the request was open. */
  isAfflicted({ node, sentAt, endedAt }: ProxyResponse): boolean {
    return this.afflictions.some((one) => one.node === node && one.from <= endedAt && sentAt <= one.to)
  }
}
