// Responds to requests in place of the upstream.

import { withErrorText } from '../../../base/http/error-templates.ts'
import { http } from '../../../base/http/http.ts'
import { statusPage } from '../../../base/http/status-page.ts'
import type { JsonObject } from '../../../base/json.ts'
import { Fault } from '../../../model/fault.ts'
import { described, flag, record, text } from '../../../model/fields.ts'
import { Refusal } from '../../api/plugin.ts'
import type { PluginAnswer, PluginRequest } from '../../api/request.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { spellingIn } from '../../kit/header-spelling.ts'
import { queryValues } from '../../kit/query.ts'
import { fieldName, forHttp, responseStatus } from '../../kit/schema-fields.ts'
import { removeType, withoutType } from '../../kit/untyped-responses.ts'
import { describeRequest } from './echo-response.ts'

export const requestTermination = defineShippedPlugin({
  name: 'request-termination',
  about: {
    group: 'Respond without the service',
    purpose: 'Returns a fixed response, for example during maintenance.',
    usualFields: ['status_code', 'message'],
  },
  // Runs after almost all others, so that authentication and limits apply.
  priority: 2,
  traits: {
    role: 'refuses',
    endsAllRequests: ({ trigger }) => !trigger,
    plainFields: ['message', 'content_type', 'body', 'trigger'],
  },
  foresees: true,
  precedesModel: ({ trigger, echo }, followsCustom) => !echo && !(trigger && followsCustom),
  schema: {
    fields: {
      ...forHttp,
      config: record(
        {
          status_code: described(
            responseStatus(503),
            'The response status code. Values below 200 are rejected.',
          ),
          message: described(
            text(),
            'The text to return as `message` in a JSON body. It cannot be combined with `body`.',
          ),
          content_type: described(text(), 'The `Content-Type` of `body`.'),
          body: described(
            text(),
            'The complete response body. It cannot be combined with `message` or `echo`.',
          ),
          echo: described(
            flag(false),
            'Responds with a description of the request and its route, for debugging.',
          ),
          trigger: described(
            text({ format: fieldName }),
            'The name of a header or query parameter. If set, requests that have neither are forwarded to the service.',
          ),
        },
        { check: checkBody },
      ),
    },
  },
  open: ({ nodeId }) => ({
    access(request, config) {
      const { status_code: status, message, body, content_type, echo, trigger } = config
      if (trigger !== null && !isTriggered(request, trigger)) return void request.reserveHeader?.(trigger)
      if (echo) return describeRequest(request, status, message ?? messages[status], nodeId?.())
      if (body === null) return respond(status, message ?? messages[status])
      if (content_type !== null) return { status, body, headers: { 'Content-Type': content_type } }
      // No `Content-Type` is sent: browsers detect HTML by themselves.
      return withoutType(request, { status, body })
    },
    headers: removeType,
  }),
})

/** The default `message` by status, which is sent as JSON. */
const messages: Readonly<Record<number, string>> = {
  401: 'Unauthorized',
  404: 'Not found',
  405: 'Method not allowed',
  500: 'An unexpected error occurred',
  502: 'Bad Gateway',
  503: 'Service unavailable',
}

/** Without a `message`, these statuses get an error response in the format that the client accepts. */
const errorTexts: Readonly<Record<number, string>> = {
  400: 'Bad request',
  408: 'Request timeout',
  411: 'Length required',
  412: 'Precondition failed',
  413: 'Payload too large',
  414: 'URI too long',
  417: 'Expectation failed',
  504: 'The upstream server is timing out',
}

/** The statuses for which nginx has a default page. All remaining statuses get no body. */
const statusesWithPage = [301, 302, 303, 307, 308, 402, 403, 406, 409, 410, 415, 416, 421, 429, 501, 505, 507]

function checkBody({ message, content_type, body, echo }: JsonObject): Fault | undefined {
  const isTyped = content_type !== null || body !== null
  if (message !== null && isTyped)
    return new Fault('plugin', 'message cannot be used with content_type or body')
  if (echo === true && isTyped) return new Fault('plugin', 'echo cannot be used with content_type and body')
  const lacksBody = content_type !== null && body === null
  return lacksBody ? new Fault('plugin', 'content_type requires a body') : undefined
}

function isTriggered({ headers, query }: PluginRequest, name: string): boolean {
  return headers.has(spellingIn(headers, name)) || queryValues(query, name).length > 0
}

function respond(status: number, message: string | undefined): PluginAnswer {
  if (status === 204 || status === 304) return { status }
  if (message !== undefined) return { status, body: { message } }
  const text = errorTexts[status]
  if (text !== undefined) throw new Refusal(status, text)
  const answer = statusesWithPage.includes(status) ? statusPage(status) : { status }
  return withErrorText(answer, http.STATUS_CODES[status] ?? 'Error')
}
