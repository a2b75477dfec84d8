// What the schemas of plugins share besides `config`.
import type { Json } from '../../base/json.ts'
import { Fault } from '../../model/fault.ts'
import { httpProtocols, integer, protocols, required, set, text } from '../../model/fields.ts'
import type { Format } from '../../model/schema.ts'
import { isFieldName } from './header-field.ts'

const protocolAttributes = { ...required, default: httpProtocols } as const

/** For plugins that only work on HTTP requests. */
export const forHttp = { protocols: set(text({ one_of: httpProtocols }), protocolAttributes) }

export const forAllProtocols = { protocols: set(text({ one_of: protocols }), protocolAttributes) }

/** The status of a response that a plugin gives. */
export function responseStatus(defaultStatus: number) {
  return integer(100, 599, { ...required, default: defaultStatus, check: finalStatus })
}

function finalStatus(status: Json): Fault | undefined {
  // Kong accepts 1xx statuses, but clients would keep waiting for a final response.
  return Number(status) < 200
    ? new Fault('plugin', 'a response requires a status_code of 200 or higher')
    : undefined
}

/**
 * Kong accepts other strings as well (kong/plugins/correlation-id/schema.lua), and then fails each request.
 */
export const fieldName: Format = (value) =>
  isFieldName(value) ? undefined : new Fault('plugin', `not a valid header name: '${value}'`)

export const httpUrl: Format = (value) => {
  const protocol = URL.parse(value)?.protocol
  if (protocol === 'http:' || protocol === 'https:') return undefined
  return new Fault('plugin', 'expected a URL that starts with http:// or https://')
}
