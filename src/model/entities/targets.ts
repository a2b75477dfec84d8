import { target } from '../checks/formats.ts'
import { parseHost } from '../checks/host.ts'
import { Fault } from '../fault.ts'
import { described, identity, integer, required, text, to } from '../fields.ts'
import type { Entity } from '../schema.ts'

const defaultPort = 8000

/** Timestamps have fractional seconds, because the newest of several targets takes precedence. */
const time = { type: 'number', auto: true, timestamp: true } as const

export const targets = {
  name: 'targets',
  description: 'A target is one of the servers in an upstream.',
  plainFields: ['target'],
  key: 'target',
  whole: true,
  isPart: true,
  uniqueTogether: [['upstream', 'target']],
  fields: {
    ...identity,
    created_at: described(time, 'When the target was created, as Unix time in fractional seconds.'),
    updated_at: described(time, 'When the target was last written, as Unix time in fractional seconds.'),
    upstream: described(
      to('upstreams', { ...required, on_delete: 'cascade' }),
      'The upstream that the target belongs to.',
    ),
    target: described(
      text({ ...required, format: target }),
      'The server, as `host:port`. The port defaults to 8000.',
    ),
    weight: described(
      integer(0, 65_535, { default: 100, nullFault: new Fault('required') }),
      "The target's share of requests, relative to the weights of the other targets. A target with weight 0 receives no requests.",
    ),
    // It has no default, and `false` is stored as given: decK then finds no difference with or without it.
    failover: described(
      { type: 'boolean', isShownIfSet: true },
      'If `true`, the target is a standby that receives requests only while the other targets cannot serve them.',
    ),
  },
  normalize: (row) => ({ ...row, target: formatTarget(row.target as string) }),
} satisfies Entity

/**
 * Returns the canonical form: always with a port, and with IPv6 addresses in full, so that equal addresses
 * are equal strings.
 */
export function formatTarget(address: string): string {
  const parsed = parseHost(address)
  if (parsed instanceof Fault) return address
  const { kind, host, port = defaultPort } = parsed
  return kind === 'ipv6' ? `[${host}]:${port}` : `${host}:${port}`
}
