// Sends clients to another URL.

import { memoize } from '../../base/memoize.ts'
import { Fault } from '../../model/fault.ts'
import { record, required, text } from '../../model/fields.ts'
import { definePlugin } from '../../plugin-api/plugin.ts'
import { pathAndQuery } from '../../plugin-kit/request-target.ts'
import { forHttp, responseStatus } from '../../plugin-kit/schema-fields.ts'
import { removeType, withoutType } from '../../plugin-kit/untyped-answers.ts'
import { maskUrl } from '../../tables/masks.ts'

export const redirect = definePlugin({
  name: 'redirect',
  // Runs after authentication and limits.
  priority: 779,
  foresees: true,
  schema: {
    fields: {
      ...forHttp,
      config: record({
        status_code: responseStatus(301),
        location: text({ ...required, format: url, redact: maskUrl }),
        keep_incoming_path: { type: 'boolean', default: false },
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
