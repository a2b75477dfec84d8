import { Fault } from '../fault.ts'
import { identity, integer, required, text, to } from '../fields.ts'
import { target } from '../formats.ts'
import { parseHost } from '../host.ts'
import type { Entity } from '../schema.ts'

const defaultPort = 8000

/** With fractions: the newest of several targets is the one that counts. */
const time = { type: 'number', auto: true, timestamp: true } as const

/** The addresses of an upstream. */
export const targets: Entity = {
  name: 'targets',
  key: 'target',
  whole: true,
  isPart: true,
  uniqueTogether: [['upstream', 'target']],
  fields: {
    ...identity,
    created_at: time,
    updated_at: time,
    upstream: to('upstreams', { ...required, on_delete: 'cascade' }),
    target: text({ ...required, format: target }),
    weight: integer(0, 65_535, { default: 100, nullFault: new Fault('required') }),
  },
  normalize: (row) => ({ ...row, target: formatTarget(row.target as string) }),
}

/** Always with a port, and IPv6 addresses in full, so that equal addresses are equal texts. */
export function formatTarget(address: string): string {
  const parsed = parseHost(address)
  if (parsed instanceof Fault) return address
  const { kind, host, port = defaultPort } = parsed
  return kind === 'ipv6' ? `[${host}]:${port}` : `${host}:${port}`
}
