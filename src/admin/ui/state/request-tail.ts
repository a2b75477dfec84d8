// The requests of all nodes as they complete, from `GET /cluster/requests`.
import { useEffect, useState } from 'preact/hooks'
import type { LoggedRequest, NodeState, TailEvent } from '../../../reports/request-record.ts'
import { asFailure } from './admin-client.ts'
import { after, now, Repeater } from './clock.ts'
import { readEvents } from './event-stream.ts'
import { type Query, withQuery } from './page-location.ts'

export interface Tail {
  readonly phase: 'starting' | 'watching' | 'ended'
  /** Why the stream has ended, unless the user has stopped it. */
  readonly failure?: string
  /** The request that was received last comes first. */
  readonly requests: readonly LoggedRequest[]
  readonly received: number
  readonly leftOut: number
  /** The latest `node` event by node name. A node that was watched without a gap has no entry. */
  readonly nodes: Readonly<Record<string, { readonly state: NodeState; readonly at: number }>>
}

export const maxTailRequests = 200
/** A stream delivers up to 500 requests a second, and the browser cannot draw all rows anew for each. */
const showGapMs = 250

const empty: Tail = { phase: 'starting', requests: [], received: 0, leftOut: 0, nodes: {} }

/**
 * Opens the stream only on `start`, and closes it when the component unmounts. A broken stream is not
 * reopened, since there is no way to know what it missed.
 */
export function useTail(filter: Query) {
  const [tail, setTail] = useState<Tail>()
  const isOn = tail !== undefined && tail.phase !== 'ended'
  useEffect(() => {
    if (!isOn) return
    const ending = new AbortController()
    let newest = empty
    const show = new Repeater(() => {
      setTail((shown) => (shown?.phase === 'ended' ? shown : newest))
      return new Promise((resolve) => after(showGapMs, () => resolve(undefined)))
    })
    const update = (change: Partial<Tail>) => {
      newest = { ...newest, ...change }
      show.run()
    }
    const onEvent = (...event: [string, unknown]) => update(changeBy(event as TailEvent, newest))
    void readEvents(withQuery('/cluster/requests', filter), ending.signal, onEvent)
      .then(() => 'The node closed the stream', describeBreak)
      .then((failure) => update({ phase: 'ended', failure }))
    return () => {
      show.stop()
      ending.abort()
    }
  }, [isOn])
  const stop = () => setTail((shown = empty) => ({ ...shown, phase: 'ended' }))
  return { tail, isOn, start: () => setTail(empty), stop }
}

function changeBy([name, data]: TailEvent, before: Tail): Partial<Tail> {
  switch (name) {
    case 'request':
      return { requests: [data, ...before.requests].slice(0, maxTailRequests), received: before.received + 1 }
    case 'gap':
      return { leftOut: before.leftOut + data.left_out }
    case 'node':
      return { nodes: { ...before.nodes, [data.node]: { state: data.state, at: now.peek() } } }
    case 'ready':
      return { phase: 'watching' }
    default:
      return {}
  }
}

/** Browsers throw a `TypeError` if the connection breaks, and a `DOMException` after an abort. */
function describeBreak(error: unknown): string {
  const isCut = error instanceof TypeError || error instanceof DOMException
  return isCut ? 'The connection to the node was lost' : asFailure(error).message
}
