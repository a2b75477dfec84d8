// Recognizes a request that has passed through gateways so often that it must be in a forwarding loop (RFC
// 9110, 7.6.3).
import { headerFlags } from '../http/field-names.ts'
import type { IncomingRequest } from '../http/request.ts'

/**
 * A request counts as looping after this many passes. Intended chains of routes pass the gateway two or three
 * times, and each pass holds two connections until the response.
 */
const passesMax = 10

/** Shorter values cannot list that many passes: the shortest address with its comma is `::1,`. */
const listCharsMin = 4 * passesMax

/**
 * Counts the passes in two headers. Routes add the gateway to `Via`. APIs do not, but both add an address to
 * `X-Forwarded-For`, so a loop repeats the last address. That address need not be the peer's: behind a
 * trusted proxy, APIs add the client's.
 */
export function isLooping({ headers }: IncomingRequest): boolean {
  for (const field of headers.fields) {
    if ((field.flags & hopListFlags) === 0 || field.value.length < listCharsMin) continue
    const hops = field.value.split(',').map((hop) => hop.trim())
    const isVia = (field.flags & headerFlags.via) !== 0
    const passes = hops.filter((hop) => (isVia ? hop.includes(' troop/') : hop === hops.at(-1)))
    if (passes.length >= passesMax) return true
  }
  return false
}

const hopListFlags = headerFlags.via | headerFlags.forwardedFor
