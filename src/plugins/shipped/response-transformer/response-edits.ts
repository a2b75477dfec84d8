// Edits the headers and JSON bodies of responses. Shared by the plugin for routes and the plugin for legacy
// Kong 0.8 APIs.
import type { JsonObject } from '../../../base/json.ts'
import { parseMemoryOf } from '../../api/internal-request.ts'
import type { Phases } from '../../api/plugin.ts'
import type { PluginHeaders } from '../../api/request.ts'
import { InvalidResponse } from '../../api/response.ts'
import { type Edits, edit, editableHeaders, hidesValues, isEmpty } from '../../kit/editing/edits.ts'
import { resemblesJsonObject, type Scalar, withJsonMembers } from '../../kit/editing/json-members.ts'
import { isJsonType } from '../../kit/editing/json-type.ts'
import { completionChanges } from '../../kit/request-notes.ts'

interface ResponseEdits {
  readonly headers: Edits
  readonly json: Edits<Scalar>
  /** True if the gateway's own `Server` counts as missing, so that `add` replaces it. */
  readonly addsServer?: boolean
  /** True if an empty body stays empty. Otherwise it counts as an object without members. */
  readonly keepsEmptyBody?: boolean
}

export function transformResponses(editsFor: (config: JsonObject) => ResponseEdits): Phases {
  return {
    access({ headers, incoming }, config) {
      if (isEmpty(editsFor(config).json)) return undefined
      requestEditableBody(headers)
      if (incoming.method === 'GET' || incoming.method === 'HEAD') removeConditionalHeaders(headers)
      return undefined
    },
    headers(response, config, request) {
      const edits = editsFor(config)
      if (edits.addsServer && response.headers.get('server')?.startsWith('troop/'))
        response.headers.remove('server')
      edit(editableHeaders(response.headers, 'response'), edits.headers)
      if (isEmpty(edits.json) || !response.headers.all('content-type').some(isJson)) return
      const changeBy = (json: Edits<Scalar>) => (body: Buffer) => {
        if (body.length === 0 && edits.keepsEmptyBody) return body
        return withJsonMembers(body, parseMemoryOf(request), (members) => {
          if (!members && hidesValues(json) && resemblesJsonObject(body))
            throw new InvalidResponse(
              'the body is not valid JSON, so response-transformer cannot hide its fields',
            )
          if (!members) return body
          edit(members, json)
          return members.bytes() ?? body
        })
      }
      const laterChanges = completionChanges.get(request)
      if (!laterChanges || response.source !== 'service') return response.changeBody(changeBy(edits.json))
      // With ai-response-transformer, the edits apply to the model's output, as in Kong. But the model must
      // not see the members that they hide, since it could repeat them in any form.
      response.changeBody(
        changeBy({ ...edits.json, rename: [], add: [], append: [], replace: hiddenBy(edits.json) }),
      )
      laterChanges.push(changeBy(edits.json))
    },
  }
}

/** ASP.NET responds with `text/json` if the client asks for it. */
function isJson(type: string): boolean {
  return isJsonType(type) || /^\s*text\/json/i.test(type)
}

/** `replace` runs after `rename`, so it can hide a member under its new name. */
function hiddenBy({ rename, replace }: Edits<Scalar>): Edits<Scalar>['replace'] {
  const renamed = rename.flatMap(([from, to]) =>
    replace.filter(([name]) => name === to).map(([, value]) => [from, value] as const),
  )
  return [...replace, ...renamed]
}

/** Encodings that the gateway can decompress (`changeBody` in plugins/api/response.ts). */
const readable = /^\s*(?:gzip|deflate|br|zstd|identity)\s*(?:;|$)/i

/** Partial bodies and unknown encodings can't be edited. */
function requestEditableBody(headers: PluginHeaders): void {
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

/**
 * The client's cached copy may predate this configuration, while the upstream would still respond with 304.
 */
function removeConditionalHeaders(headers: PluginHeaders): void {
  headers.remove('if-none-match')
  headers.remove('if-modified-since')
}
