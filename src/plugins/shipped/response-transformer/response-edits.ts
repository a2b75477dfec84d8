// Edits of headers and JSON bodies of responses, for both models.
import type { JsonObject } from '../../../base/json.ts'
import type { Phases } from '../../api/plugin.ts'
import type { PluginHeaders } from '../../api/request.ts'
import { type NotedRequest, parseMemoryOf } from '../../api/shipped.ts'
import { type Edits, edit, editableHeaders, isEmpty } from '../../kit/editing/edits.ts'
import { type Scalar, withJsonMembers } from '../../kit/editing/json-members.ts'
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
    headers(response, config, request) {
      const edits = editsFor(config)
      if (edits.addsServer && response.headers.get('server')?.startsWith('troop/'))
        response.headers.remove('server')
      edit(editableHeaders(response.headers, 'response'), edits.headers)
      if (isEmpty(edits.json) || !response.headers.all('content-type').some(isJsonType)) return
      const changeBy = (json: Edits<Scalar>) => (body: Buffer) => {
        if (body.length === 0 && edits.keepsEmptyBody) return body
        return withJsonMembers(body, parseMemoryOf(request), (members) => {
          // A body that does not match its type passes unchanged.
          if (!members) return body
          edit(members, json)
          return members.bytes() ?? body
        })
      }
      const { answerChanges }: NotedRequest = request
      if (!answerChanges || response.source !== 'service') return response.changeBody(changeBy(edits.json))
      // As in Kong, the edits apply to a model's answer. But the model must not see what they hide, since it
      // could repeat that in any form.
      response.changeBody(
        changeBy({ ...edits.json, rename: [], add: [], append: [], replace: hiddenBy(edits.json) }),
      )
      answerChanges.push(changeBy(edits.json))
    },
  }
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
