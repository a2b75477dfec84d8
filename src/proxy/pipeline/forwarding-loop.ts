// Recognizes a request that has passed gateways so often that its service must lead back to them (RFC 9110,
// 7.6.3).
import { headerFlags } from '../http/field-names.ts'
import type { IncomingRequest } from '../http/request.ts'

/**
 * Chains of routes through the gateway have two or three steps. Each step holds two connections until the
 * response.
 */
const passesMax = 10

/** Shorter values cannot list that many passes: the shortest address with its comma is `::1,`. */
const listCharsMin = 4 * passesMax

/**
 * Routes add the gateway to `Via`. APIs do not, but both add an address to `X-Forwarded-For`, and in a loop
 * the same one comes again. It need not be that of the peer: behind a trusted proxy, APIs add the client's.
 */
export function isLooping({ headers }: IncomingRequest): boolean {
  for (const field of headers.fields) {
    if ((field.flags & lists) === 0 || field.value.length < listCharsMin) continue
    const hops = field.value.split(',').map((hop) => hop.trim())
    const isVia = (field.flags & headerFlags.via) !== 0
    const passes = hops.filter((hop) => (isVia ? hop.includes(' troop/') : hop === hops.at(-1)))
    if (passes.length >= passesMax) return true
  }
  return false
}

const lists = headerFlags.via | headerFlags.forwardedFor
