// Lets a check skip an `OPTIONS` request, so that the service can respond to CORS preflights.
//
// Invariant: a request that has skipped a check leaves the gateway only as `OPTIONS`, and only to a receiver
// that can see that method. Any other starts over, and then skips nothing.
import { decodeLoosely, parseQuery } from '../../base/http/query.ts'
import type { InternalRequest } from './internal-request.ts'
import type { Attempt } from './node-tools.ts'
import { Refusal } from './plugin.ts'
import { isCustomCode, type ShippedPlugin, traitsKey } from './shipped.ts'
import type { AccessStep } from './substitute.ts'

/** The incoming requests that have started over. */
const revoked = new WeakSet<object>()

/** Returns true if the calling plugin may skip its check, and records that it has. */
export function skipsAsPreflight(request: InternalRequest): boolean {
  if (!isPlainOptions(request) || revoked.has(request.incoming)) return false
  request.hasSkippedCheck = true
  return true
}

/** @throws {Refusal} that restarts the request, if it has skipped a check */
export function requireAllChecks(request: InternalRequest, attempt: Attempt): void {
  if (!request.hasSkippedCheck) return
  revoked.add(request.incoming)
  attempt.restart()
}

/**
 * Enforces the invariant for an `OPTIONS` request that all plugins have let pass.
 * @throws {Refusal}
 */
export function confirmPreflight(
  request: InternalRequest,
  steps: readonly AccessStep[],
  attempt: Attempt,
): void {
  // Custom plugins copy this field from Kong's, and cannot record that they have skipped.
  const mayHaveSkipped = steps.some((step) => step.config.run_on_preflight === false && isCustomCode(step))
  if (!isPlainOptions(request) || steps.some(hidesMethod)) {
    requireAllChecks(request, attempt)
    if (mayHaveSkipped) throw new Refusal(401, 'Unauthorized')
  }
  // A browser repeats the query of its request, so this parameter is removed instead of rejected.
  if ((request.hasSkippedCheck || mayHaveSkipped) && hasMethodParameter(request.query))
    request.query =
      request.query
        ?.split('&')
        .filter((part) => !hasMethodParameter(part))
        .join('&') || undefined
}

/** Frameworks such as WordPress take the method from these headers. No browser sends one with a preflight. */
const methodOverrides = ['x-http-method-override', 'x-http-method', 'x-method-override']

/** PHP reads a few other spellings as `_method`. */
function isMethodParameter(name: string): boolean {
  return /^ *[_.]method(?:[[\0]|$)/.test(decodeLoosely(name))
}

/**
 * Returns the methods that a service could use in place of the request's own. Spellings of the headers with
 * `_` are then not forwarded.
 */
export function overridingMethods(request: InternalRequest): string[] {
  const { headers, query } = request
  for (const name of methodOverrides) request.reserveHeader?.(name)
  const parameters = query && /method|%/.test(query) ? Object.entries(parseQuery(query)) : []
  return [
    ...methodOverrides.flatMap((name) => headers.all(name)),
    ...parameters.flatMap(([name, values]) => (isMethodParameter(name) ? values : [])),
  ]
    .map((method) => String(method).trim().toUpperCase())
    .filter(Boolean)
}

/** WordPress obeys `_method` even in a preflight. */
export function hasMethodParameter(query: string | undefined): boolean {
  return Object.keys(parseQuery(query)).some(isMethodParameter)
}

function isPlainOptions(request: InternalRequest): boolean {
  const { incoming, method, headers } = request
  if (incoming.method !== 'OPTIONS' || method !== 'OPTIONS') return false
  // Some gRPC servers, such as grpc-js, ignore the method of a call.
  if (headers.all('content-type').some((type) => /application\/grpc/i.test(type))) return false
  return !Object.keys(headers.toObject()).some((name) => methodOverrides.includes(name.replaceAll('_', '-')))
}

function hidesMethod({ plugin, config }: AccessStep): boolean {
  return (plugin as ShippedPlugin)[traitsKey]?.hidesMethod?.(config) === true
}
