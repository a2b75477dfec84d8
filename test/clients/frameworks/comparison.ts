// Sends requests with Python's requests, both directly to a service and through the gateway.
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Json } from '../../../src/base/json.ts'
import { programs } from './framework-service.ts'

/** schemathesis needs about a minute for a service, but more than four on an overloaded machine. */
const runMsMax = 720_000

/** The keyword arguments of `requests.Request`. `url` is relative to the base URLs. */
export interface PythonRequest {
  readonly method: string
  readonly url: string
  readonly params?: Json
  readonly headers?: Json
  readonly json?: Json
  readonly data?: Json
  readonly files?: Json
}

export interface BaseUrls {
  readonly service: string
  readonly gateway: string
}

export interface Exchange {
  readonly request: { readonly method: string; readonly target: string; readonly body: string | null }
  readonly direct: Outcome
  readonly proxied: Outcome
}

interface Outcome {
  readonly status: number
  readonly body: string
  /** True if the gateway returned a response from the service. */
  readonly isForwarded: boolean
}

export interface GeneratedExchange extends Exchange {
  /** Such as `GET /api/books/{id}`. */
  readonly operation: string
  /** True if schemathesis meant the request to match the document. */
  readonly isValid: boolean
  /** What schemathesis did to make the JSON body invalid, if anything. */
  readonly jsonDefect: string | null
}

export interface Generation {
  readonly documentPath: string
  readonly seed: number
  /** The number of random requests for each operation, both valid and invalid. */
  readonly count: number
}

export function compareListed(
  python: string,
  { service, gateway }: BaseUrls,
  requests: readonly PythonRequest[],
): Promise<Exchange[]> {
  return exchangesOf(python, 'comparison.py', service, gateway, JSON.stringify(requests))
}

export function compareGenerated(
  python: string,
  { service, gateway }: BaseUrls,
  { documentPath, seed, count }: Generation,
): Promise<GeneratedExchange[]> {
  return exchangesOf(python, 'generated_requests.py', service, gateway, documentPath, `${seed}`, `${count}`)
}

/** A redirect counts, since clients follow it. */
export function isAccepted({ direct }: Exchange): boolean {
  return direct.status < 400
}

export function passesThrough({ direct, proxied }: Exchange): boolean {
  return proxied.isForwarded && proxied.status === direct.status
}

export function describeExchange({ request, direct, proxied }: Exchange): string {
  const sent = `${request.method} ${request.target} ${request.body ?? ''}`
  return `${sent}: ${direct.status} directly, ${proxied.status} ${proxied.body} through the gateway`
}

async function exchangesOf<T>(python: string, script: string, ...args: readonly string[]): Promise<T[]> {
  // Hash randomization would change the order of sets, and so the requests that a seed generates.
  const env = { ...process.env, PYTHONHASHSEED: '0' }
  const options = { env, maxBuffer: 64 * 1024 * 1024, timeout: runMsMax }
  const { stdout } = await promisify(execFile)(python, ['-B', join(programs, script), ...args], options)
  return stdout
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line))
}
