// The getters that `custom_fields_by_lua` runs without the runtime. They call the functions that the PDK
// calls.
import type { LogRecord, PluginRequest } from '../../api/request.ts'
import { headerOf, pathOf } from '../pdk/client-request.ts'
import { firstOf } from '../pdk/fields.ts'
import { responseFieldsOf, statusOf } from '../pdk/kong-response.ts'
import { type RequestState, stateOf } from '../pdk/request-state.ts'

export type Getter = keyof typeof getters

const getters = {
  'kong.request.get_method': ({ request }) => request.method,
  'kong.request.get_path': ({ request }) => pathOf(request),
  'kong.request.get_header': (state, name) => {
    const value = headerOf(state, name)
    // The one difference from the runtime: a log that has hidden these headers must not begin to show them.
    return value !== undefined && /^(?:proxy[-_])?authorization$/i.test(name) ? 'REDACTED' : value
  },
  'kong.response.get_status': statusOf,
  'kong.response.get_header': (state, name) => firstOf(responseFieldsOf(state), name),
} satisfies Record<string, (state: RequestState, name: string) => string | number | undefined>

/** Returns a number, or a string with one character for each byte. */
export function callGetter(
  getter: Getter,
  name: string,
  request: PluginRequest,
  record: LogRecord,
): string | number | undefined {
  const state = stateOf(request)
  state.record = record
  return getters[getter](state, name)
}
