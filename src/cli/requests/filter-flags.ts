// The flags by which `troop failures` and `troop tail` select requests. The Admin API checks their values.
import { Errors, Flags, type Interfaces } from '@oclif/core'
import { parseDuration } from '../../base/duration.ts'

export const filterFlags = {
  route: Flags.string({ description: 'filter by route name or ID' }),
  service: Flags.string({ description: 'filter by service name or ID' }),
  consumer: Flags.string({ description: 'filter by consumer username or ID' }),
  node: Flags.string({ description: 'filter by node name, or a prefix of it' }),
  client: Flags.string({ helpValue: '<address>', description: 'filter by client IP address' }),
  path: Flags.string({
    helpValue: '<prefix>',
    description: 'filter by path prefix as the client sent it, e.g. /orders',
  }),
  status: Flags.string({ description: 'filter by status, e.g. 502 or 4xx' }),
  invalid: Flags.boolean({ description: 'only show requests that failed validation, even if forwarded' }),
  'slower-than': Flags.custom<number>({
    helpValue: '<duration>',
    description: 'only show requests that took longer than this, e.g. 500ms or 2s',
    async parse(text) {
      const ms = parseDuration(text)
      if (ms === undefined)
        throw new Errors.CLIError(`--slower-than: expected a duration such as 500ms, got "${text}"`)
      return Math.floor(ms)
    },
  })(),
}

/** Returns the parameters of the Admin API. */
export function filterQuery(flags: Interfaces.InferredFlags<typeof filterFlags>) {
  const { route, service, consumer, node, client, path, status, invalid, 'slower-than': slower_than } = flags
  return { route, service, consumer, node, client, path, status, invalid, slower_than }
}
