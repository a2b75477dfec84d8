// Receives an export from the Admin API. It can have hundreds of megabytes, and the command often runs within
// the memory limit of a node, so the text is decoded as it arrives.
import { isObject, tryParseJson } from '../../base/json.ts'
import type { ReportedError } from '../../reports/configuration-change.ts'
import { type AdminAccess, fetchAdmin, withNetworkErrors } from '../admin-client.ts'
import { AdminFailed } from '../errors.ts'

export interface Download {
  readonly headers: Headers
  readonly warnings: readonly ReportedError[]
}

const bodyStart = /^\s*\{\s*"config"\s*:\s*"/

/** Matches the content of a JSON string up to its end, or up to an escape that is not complete yet. */
const content = /^(?:[^"\\]+|\\u.{4}|\\[^u])*/

/**
 * @param write  gets the file in whole lines; the text is complete only if the download resolves
 * @throws {AdminFailed}
 */
export async function downloadExport(
  admin: AdminAccess,
  path: string,
  write: (text: string) => Promise<void>,
): Promise<Download> {
  const { body, headers } = await fetchAdmin(admin, path, { headers: { Prefer: 'processing' } })
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader()
  const read = () => withNetworkErrors(admin, async () => (await reader?.read())?.value)
  let [json, line] = ['', '']
  for (let chunk = await read(); chunk !== undefined; chunk = await read()) {
    json += chunk
    const [start] = bodyStart.exec(json) ?? []
    if (!start) continue
    const [encoded = ''] = content.exec(json.slice(start.length)) ?? []
    json = start + json.slice(start.length + encoded.length)
    const text = line + JSON.parse(`"${encoded}"`)
    line = text.slice(text.lastIndexOf('\n') + 1)
    await write(text.slice(0, text.length - line.length))
  }
  // The config text has been removed from `json`, and the remainder must be complete JSON.
  const rest = tryParseJson(json)
  if (!isObject(rest) || typeof rest.config !== 'string')
    throw new AdminFailed(admin.url, 'its response is not JSON', 404)
  await write(line + rest.config)
  return { headers, warnings: (rest.warnings ?? []) as readonly ReportedError[] }
}
