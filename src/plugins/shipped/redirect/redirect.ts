// Sends clients to another URL.

import { memoize } from '../../../base/memoize.ts'
import { Fault } from '../../../model/fault.ts'
import { described, record, required, text } from '../../../model/fields.ts'
import { maskUrl } from '../../../model/tables/masks.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { pathAndQuery } from '../../kit/request-target.ts'
import { forHttp, responseStatus } from '../../kit/schema-fields.ts'
import { removeType, withoutType } from '../../kit/untyped-responses.ts'

export const redirect = defineShippedPlugin({
  name: 'redirect',
  about: {
    group: 'Respond without the service',
    purpose: 'Redirects clients to another URL.',
    usualFields: ['location', 'status_code', 'keep_incoming_path'],
  },
  // Runs after authentication and limits.
  priority: 779,
  traits: { role: 'harmless' },
  foresees: true,
  schema: {
    fields: {
      ...forHttp,
      config: record({
        status_code: described(
          responseStatus(301),
          'The response status code. Values below 200 are rejected.',
        ),
        location: described(
          text({ ...required, format: url, redact: maskUrl }),
          'The `http` or `https` URL to redirect clients to.',
        ),
        keep_incoming_path: described(
          { type: 'boolean', default: false },
          "Keeps the request's path and query string, and uses only the origin from `location`.",
        ),
      }),
    },
  },
  phases: {
    access(request, config) {
      const { status_code: status, location, keep_incoming_path } = config
      const target = keep_incoming_path
        ? originOf(config) + pathAndQuery(request.incoming.target)
        : location.trim()
      return withoutType(request, { status, body: 'redirecting', headers: { Location: target } })
    },
    headers: removeType,
  },
})

const originOf = memoize(({ location }: { readonly location: string }) => new URL(location).origin)

function url(location: string): Fault | undefined {
  const { protocol, host } = URL.parse(location) ?? {}
  if (!host) return new Fault('plugin', 'missing host in url')
  const isWeb = protocol === 'http:' || protocol === 'https:'
  return isWeb ? undefined : new Fault('plugin', `expected an http or https URL, got '${location}'`)
}
