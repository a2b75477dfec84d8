// OpenAI's SDKs read the reason for a failure from `error.message`, so the gateway's errors get that member.
import { isObject, tryParseExact } from '../../../base/json.ts'
import type { PluginResponse } from '../../api/response.ts'

export function addErrorMember(response: PluginResponse): void {
  if (response.status < 400 || response.source === 'service') return
  if (!response.headers.get('content-type')?.startsWith('application/json')) return
  response.changeBody((body) => {
    const page = tryParseExact(body.toString())
    if (!isObject(page) || typeof page.message !== 'string' || 'error' in page) return body
    return Buffer.from(JSON.stringify({ ...page, error: { message: page.message } }))
  })
}
