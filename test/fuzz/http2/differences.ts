// The known reasons for which Troop may accept what node:http2 does not. Each run counts them by name.
import { endHeaders, type Frame, types } from '../../support/proxy/http2-frames.ts'
import type { Message, Role } from './messages.ts'

/**
 * A frame, and the error codes with which each side responded to it, by stream. Stream 0 is the connection.
 */
export interface Step {
  readonly frame: Frame
  readonly troop: ReadonlyMap<number, number>
  readonly node: ReadonlyMap<number, number>
}

export interface Difference {
  readonly role: Role
  readonly id: number
  readonly ours: Message
  readonly theirs: Message
  readonly steps: readonly Step[]
  /**
   * Troop's error codes for the whole input. It can reset a stream some frames before or after node:http2
   * gives up.
   */
  readonly resets: ReadonlyMap<number, number>
}

/** The step at which node:http2 gave up the stream or its connection. */
interface Refusal extends Step, Difference {
  readonly earlier: readonly Step[]
}

const reasons: Readonly<Record<string, (refusal: Refusal) => boolean>> = {
  // RFC 9113, 5.4.1 leaves that choice. An error of HPACK always ends the connection.
  'Troop resets another stream, and node:http2 ends the connection': ({ id, frame, resets, node }) =>
    frame.stream !== id && frame.stream !== 0 && resets.has(frame.stream) && node.get(0) !== 9,
  'node:http2 gives up streams when its peer sends GOAWAY': ({ frame, troop }) =>
    frame.type === types.goaway && frame.stream === 0 && frame.payload.length >= 8 && !troop.has(0),
  // RFC 9113, 5.5 demands that of extensions which an endpoint does not implement.
  'Troop ignores ALTSVC, ORIGIN and PRIORITY_UPDATE': ({ frame, earlier }) =>
    [0xa, 0xc, 0x10].includes(frame.type) && earlier.length > 0 && !leavesBlockOpen(earlier.at(-1) as Step),
  'Troop ignores the settings of RFC 8441 and RFC 9218': ({ frame: { type, stream, payload } }) =>
    type === types.settings &&
    stream === 0 &&
    payload.length === 6 &&
    [8, 9].includes(payload.readUInt16BE()),
  'a PING is acknowledged that was not sent': ({ frame }) =>
    frame.type === types.ping && frame.stream === 0 && frame.payload.length === 8 && frame.flags % 2 === 1,
}

/** Returns undefined if no known reason explains the difference. */
export function reasonFor(difference: Difference): string | undefined {
  const { id, steps, theirs } = difference
  const at = steps.findIndex(({ node }) => node.has(0) || node.has(id))
  if (at < 0 || theirs.isWhole) return undefined
  const refusal = { ...difference, ...(steps[at] as Step), earlier: steps.slice(0, at) }
  return Object.entries(reasons).find(([, applies]) => applies(refusal))?.[0]
}

function leavesBlockOpen({ frame: { type, flags } }: Step): boolean {
  return (type === types.headers || type === types.continuation) && (flags & endHeaders) === 0
}
