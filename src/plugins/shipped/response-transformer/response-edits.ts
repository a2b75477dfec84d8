// Edits of headers and JSON bodies of responses, for both models.
import type { JsonObject } from '../../../base/json.ts'
import type { Phases } from '../../api/plugin.ts'
import type { PluginHeaders } from '../../api/request.ts'
import { type Edits, edit, editableHeaders, isEmpty } from '../../kit/editing/edits.ts'
import { JsonMembers, type Scalar } from '../../kit/editing/json-members.ts'
import { isJsonType } from '../../kit/editing/json-type.ts'

interface ResponseEdits {
  readonly headers: Edits
  readonly json: Edits<Scalar>
  /** True if the gateway's own `Server` counts as missing, so that `add` takes its place. */
  readonly addsServer?: boolean
  /** True if an empty body stays empty. Otherwise it counts as an object without members. */
  readonly keepsEmptyBody?: boolean
}

export function transformResponses(editsFor: (config: JsonObject) => ResponseEdits): Phases {
  return {
    access({ headers, incoming }, config) {
      if (isEmpty(editsFor(config).json)) return undefined
      askForWhole(headers)
      if (incoming.method === 'GET' || incoming.method === 'HEAD') askForAnyVersion(headers)
      return undefined
    },
    headers(response, config) {
      const edits = editsFor(config)
      if (edits.addsServer && response.headers.get('server')?.startsWith('troop/'))
        response.headers.remove('server')
      edit(editableHeaders(response.headers, 'response'), edits.headers)
      if (isEmpty(edits.json) || !response.headers.all('content-type').some(isJsonType)) return
      response.changeBody((body) => {
        if (body.length === 0 && edits.keepsEmptyBody) return body
        const members = JsonMembers.parse(body)
        // A body that does not match its type passes unchanged.
        if (!members) return body
        edit(members, edits.json)
        return members.bytes() ?? body
      })
    },
  }
}

/** Encodings that the gateway can decompress (`changeBody` in plugins/api/response.ts). */
const readable = /^\s*(?:gzip|deflate|br|zstd|identity)\s*(?:;|$)/i

/** Partial bodies and unknown encodings can't be edited. */
function askForWhole(headers: PluginHeaders): void {
  headers.remove('range')
  headers.remove('if-range')
  const codings = headers.all('accept-encoding').flatMap((value) => value.split(','))
  if (codings.length === 0) return
  const kept = codings.filter((coding) => readable.test(coding))
  headers.set(
    'Accept-Encoding',
    kept.length === 0 ? 'identity' : kept.map((coding) => coding.trim()).join(', '),
  )
}

/** The client's cached copy may predate this configuration, while the upstream would still answer 304. */
function askForAnyVersion(headers: PluginHeaders): void {
  headers.remove('if-none-match')
  headers.remove('if-modified-since')
}
