// Recognizes a request that has passed gateways so often that its service must lead back to them (RFC 9110, 7.6.3).
import { plainAddress } from './client-address.ts'
import { headerFlags } from './field-names.ts'
import type { IncomingRequest } from './request.ts'

/** Chains of routes through the gateway have two or three steps. Each step holds two connections until the response. */
const passesMax = 10

/** Shorter values cannot list that many passes: the shortest address with its comma is `::1,`. */
const listCharsMin = 4 * passesMax

/**
 * Routes add the gateway to `Via`. APIs do not, but both add their peer to `X-Forwarded-For`, and in a loop the same
 * peer comes again.
 */
export function isLooping({ headers, remoteAddress }: IncomingRequest): boolean {
  for (const field of headers.fields) {
    if ((field.flags & lists) === 0 || field.value.length < listCharsMin) continue
    const peer = plainAddress(remoteAddress)
    const passes = field.value.split(',').filter((hop) => hop.trim() === peer || hop.includes(' troop/'))
    if (passes.length >= passesMax) return true
  }
  return false
}

const lists = headerFlags.via | headerFlags.forwardedFor
