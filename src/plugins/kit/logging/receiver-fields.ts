// Fields of plugins for routes that send records to a server.

import { parseHost } from '../../../base/net/address.ts'
import { Fault } from '../../../model/fault.ts'
import { described, integer, type KnownAttributes, text } from '../../../model/fields.ts'
import type { Format } from '../../../model/schema.ts'
import { defaultKeepaliveMs, defaultTimeoutMs } from './record-queues.ts'

const hostOnly: Format = (value) =>
  parseHost(value) === undefined
    ? new Fault(
        'plugin',
        `expected only a host name or address, got '${value}'; specify the port in the port field`,
      )
    : undefined

export function host<const Given extends KnownAttributes<Given>>(attributes: Given) {
  return text<Given>({ format: hostOnly, ...attributes })
}

/** Kong accepts 0 as well (kong/db/schema/typedefs.lua), and then sends nothing. */
export function port<const Given extends KnownAttributes<Given>>(attributes: Given) {
  return integer<Given>(0, 65_535, { check: positive, ...attributes })
}

export const timeout = described(
  { type: 'number', default: defaultTimeoutMs, check: positive },
  'Milliseconds to wait for the server.',
)

export const connectionTimeFields = {
  timeout,
  keepalive: described(
    { type: 'number', default: defaultKeepaliveMs },
    'How long an idle connection to the server stays open, in milliseconds.',
  ),
} as const

export function positive(value: number): Fault | undefined {
  return value > 0 ? undefined : new Fault('greater-than', 0)
}
