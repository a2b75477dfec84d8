// OpenAI's SDKs read the reason for a failure from `error.message`, so the gateway's errors get that member.
import { isObject } from '../../../base/json.ts'
import { tryParseExact } from '../../../base/parsing/exact-json.ts'
import { smallBodyBytes } from '../../api/body-hold.ts'
import type { PluginResponse } from '../../api/response.ts'

export function addErrorMember(response: PluginResponse): void {
  if (response.status < 400 || response.source === 'service') return
  if (!response.headers.get('content-type')?.startsWith('application/json')) return
  response.changeBody((body) => {
    // A plugin such as request-termination can echo a client's large body.
    if (body.length > smallBodyBytes) return body
    const page = tryParseExact(body.toString())
    if (!isObject(page) || typeof page.message !== 'string' || 'error' in page) return body
    return Buffer.from(JSON.stringify({ ...page, error: { message: page.message } }))
  })
}
