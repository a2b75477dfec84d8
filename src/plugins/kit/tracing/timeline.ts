// The times of a request or connection that has ended, and of its attempts. All are whole microseconds since
// 1970.
import type { LogRecord, RequestTimes } from '../../api/request.ts'

export interface Timeline {
  readonly startUs: number
  /** Undefined if the request did not go upstream. */
  readonly sentUs: number | undefined
  /** Undefined if the upstream did not respond. */
  readonly headUs: number | undefined
  readonly endUs: number
  readonly attempts: readonly TimedAttempt[]
}

export interface TimedAttempt {
  /** A name, if it could not be resolved. */
  readonly address: string
  readonly port: number
  readonly startUs: number
  readonly endUs: number
  /** The status that the gateway has for the failure: 502, 503 or 504. */
  readonly failure: number | undefined
  /** The status of the upstream's response. */
  readonly status: number | undefined
}

/** Returns the last attempt if its response was aborted after the head. */
export function abortedAttempt({ attempts }: Timeline): TimedAttempt | undefined {
  const last = attempts.at(-1)
  return last?.status !== undefined && last.failure !== undefined ? last : undefined
}

/** The members of a log record that are read here. Lua can remove any of them. */
interface Recorded {
  readonly started_at: number
  readonly latencies?: { readonly session?: number }
  readonly upstream_status?: string
  readonly tries?: readonly { ip: string; port: number; balancer_start_ns: number; code?: number }[]
}

/** @param times  undefined for a connection, because its record has whole milliseconds */
export function timelineOf(record: LogRecord, times: RequestTimes | undefined): Timeline {
  const { started_at, latencies, tries = [], upstream_status = '' } = record as unknown as Recorded
  const { startedAt = 0, sentAt, headAt, endedAt = latencies?.session ?? 0 } = times ?? {}
  const usOf = (at: number) => Math.round((started_at + at - startedAt) * 1000)
  const starts = tries.map(({ balancer_start_ns }) => Math.round(balancer_start_ns / 1000))
  const endUs = Math.max(usOf(endedAt), ...starts)
  const status = headAt === undefined ? undefined : Number.parseInt(upstream_status.slice(-3), 10)
  return {
    startUs: usOf(startedAt),
    sentUs: sentAt === undefined ? starts[0] : usOf(sentAt),
    headUs: headAt === undefined ? undefined : usOf(headAt),
    endUs,
    attempts: tries.map(({ ip, port, code }, index) => ({
      address: ip,
      port,
      startUs: starts[index] as number,
      endUs: starts[index + 1] ?? endUs,
      failure: code,
      status: index === tries.length - 1 ? status : undefined,
    })),
  }
}
