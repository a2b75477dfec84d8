// The data type of a hostile request, and helpers to define many of them concisely.

/** The request that the upstream must receive. */
export interface Passed {
  /** Method and target. */
  readonly line: string
  readonly body?: string
  /** Header fields that it must have, each as `Name: value`. */
  readonly has?: readonly string[]
  /** Lower-case names of header fields that it must not have. */
  readonly lacks?: readonly string[]
  /** False if the request began, but was aborted before it could be mistaken for a complete one. */
  readonly whole?: boolean
}

export interface HostileRequest {
  readonly name: string
  /** Each character is a byte. */
  readonly bytes: string
  /**
   * The statuses of the responses, in order. 0 means that no response is possible, and the connection just
   * closes.
   */
  readonly statuses: readonly number[]
  readonly passed: readonly Passed[]
  /** Whether the gateway closes the connection by itself. */
  readonly closes: boolean
  /** The same request with another safe outcome, where versions of Node differ. Its first status differs. */
  readonly alternative?: HostileRequest
}

export interface HostileClass {
  readonly title: string
  readonly requests: readonly HostileRequest[]
}

/** The request is rejected: nothing reaches the upstream, and nothing more is read from this client. */
export function refused(name: string, bytes: string, status = 400): HostileRequest {
  return { name, bytes, statuses: [status], passed: [], closes: true }
}

/**
 * The gateway responds itself, as to any request: nothing reaches the upstream, and the connection stays
 * open.
 */
export function answered(name: string, bytes: string, status: number): HostileRequest {
  return { name, bytes, statuses: [status], passed: [], closes: false }
}

/** The request is forwarded. */
export function passes(name: string, bytes: string, ...passed: readonly (Passed | string)[]): HostileRequest {
  const all = passed.map((one) => (typeof one === 'string' ? { line: one } : one))
  return { name, bytes, statuses: all.map(() => 200), passed: all, closes: false }
}

/** Some versions of Node's parser reject the request, and others accept it. */
export function refusedOrPasses(name: string, bytes: string, passed: Passed): HostileRequest {
  return { ...refused(name, bytes), alternative: passes(name, bytes, passed) }
}

/** The request is rejected after forwarding has begun, and is never completed upstream. */
export function abortedUpstream(name: string, bytes: string, line: string, status = 400): HostileRequest {
  return { name, bytes, statuses: [status], passed: [{ line, whole: false }], closes: true }
}

export function closing(request: HostileRequest): HostileRequest {
  return { ...request, closes: true }
}

const host = 'Host: test'

/** A GET with these header lines. */
export function get(...lines: readonly string[]): string {
  return head('GET / HTTP/1.1', host, ...lines)
}

/** A POST with these header lines and this body, which need not be consistent. */
export function post(lines: readonly string[], body = ''): string {
  return head('POST / HTTP/1.1', host, ...lines) + body
}

/** A chunked POST. */
export function chunked(body: string, ...lines: readonly string[]): string {
  return post(['Transfer-Encoding: chunked', ...lines], body)
}

/** Joins the lines with their line ends, and adds the empty line. */
export function head(...lines: readonly string[]): string {
  return `${lines.join('\r\n')}\r\n\r\n`
}
