// Randomly generates one exchange: its two bodies, how fast client and service read and write, and an
// injected failure (`mishap`).
import type { Random } from '../../../../src/base/random.ts'
import { pick, randomFor, randomInteger } from '../../../simulation/chance.ts'

/** A reader or writer pauses once, when `at` bytes have passed. */
export interface Pause {
  readonly at: number
  readonly ms: number
}

export interface BodyPlan {
  /** The offset of the body in the seeded bytes. */
  readonly offset: number
  readonly bytes: number
  readonly hasLength: boolean
  readonly pieceBytes: number
  readonly senderPause: Pause
  readonly readerPause: Pause
  /** The injected failure occurs after this many bytes. */
  readonly mishapAt: number
}

export interface Plan {
  readonly id: string
  readonly protocol: (typeof protocols)[number]
  readonly route: (typeof routes)[number]
  readonly method: 'PUT' | 'POST'
  readonly request: BodyPlan
  readonly response: BodyPlan
  readonly mishap: (typeof mishaps)[number] | 'none'
  /** The request has `Upload-Offset`, so it streams on after a pause. */
  readonly isResumable: boolean
}

const protocols = ['HTTP/1.1', 'HTTPS/1.1', 'HTTP/2'] as const
/** One of the two targets of `balanced` refuses connections. */
const routes = ['buffered', 'buffered', 'balanced', 'balanced', 'streamed'] as const
const mishaps = [
  'the client aborts its upload',
  'the client aborts its download',
  'the service drops the first attempt',
  'the service refuses early',
  'the service aborts its response',
] as const

/** The node's `proxy.upload_pause`. */
export const uploadPauseMs = 250
export const offsetMax = 2 ** 20
export const bodyBytesMax = 2 ** 24 + 1

export function planOf(seed: number, id: string): Plan {
  const random = randomFor(seed, id)
  const [request, response] = [drawBody(random), drawBody(random)]
  const hasMishap = request.bytes > 0 && response.bytes > 0 && random.fraction() < 0.5
  return {
    id,
    protocol: pick(random, protocols),
    route: pick(random, routes),
    method: pick(random, ['PUT', 'PUT', 'POST'] as const),
    request,
    response,
    mishap: hasMishap ? pick(random, mishaps) : 'none',
    isResumable: random.fraction() < 0.5,
  }
}

function drawBody(random: Random): BodyPlan {
  // The sizes of frames, blocks, windows and budgets are powers of two.
  const boundary = 2 ** pick(random, [0, 10, 12, 14, 15, 16, 16, 17, 18, 19, 20, 21, 22, 23, 24])
  const bytes = pick(random, [boundary - 1, boundary, boundary + 1, randomInteger(random, boundary)])
  const drawPause = () => ({
    at: pick(random, [0, randomInteger(random, bytes)]),
    ms: pick(random, [0, 0, 0, 5, 50, 1.5 * uploadPauseMs]),
  })
  return {
    offset: randomInteger(random, offsetMax),
    bytes,
    hasLength: random.fraction() < 0.5,
    pieceBytes: Math.max(Math.ceil(bytes / 100), pick(random, [1, 1460, 16_384, 65_536, 65_537, 2 ** 20])),
    senderPause: drawPause(),
    readerPause: drawPause(),
    mishapAt: pick(random, [bytes - 1, randomInteger(random, bytes), randomInteger(random, bytes)]),
  }
}
