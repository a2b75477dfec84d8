// Keeps the vault values that a request carries to its service out of log records, spans,
// explanations and links.
import { type Json, type JsonObject, mapStrings } from '../../base/json.ts'
import { longestFirst, withoutSecrets } from '../../base/secret-text.ts'
import type { InternalRequest } from './internal-request.ts'
import type { LogRecord } from './request.ts'
import { removeSecretParameters } from './secret-links.ts'

/** @param spellings  from `spellingsOf` */
export function noteSecrets(request: InternalRequest, spellings: readonly string[]): void {
  // This edit comes first, since Lua's edits may remove members, or add a vault's value on purpose.
  if (!request.secrets)
    request.recordEdits = [(record) => redactRecord(record, request), ...(request.recordEdits ?? [])]
  request.cleanHead ??= (headers) => removeSecretParameters(headers, request)
  request.secrets = request.secrets ? longestFirst([...request.secrets, ...spellings]) : spellings
}

/** Masks the credentials and vault values in a path or URL of a request, in the phase `log`. */
export function maskedUrl(url: string, request: InternalRequest): string {
  return withoutSecrets(request.completed?.secretNames.maskUrl(url) ?? url, request)
}

/** A service can repeat a secret in its response, as in the `Location` of a redirect. */
function redactRecord(record: LogRecord, request: InternalRequest): void {
  const redact = (part: Json | undefined, ...names: string[]) => {
    const members = part as Record<string, Json>
    for (const name of names.filter((name) => name in members))
      members[name] = mapStrings(members[name] as JsonObject, (text) => withoutSecrets(text, request))
  }
  redact(record, 'upstream_uri')
  redact(record.request, 'uri', 'url', 'querystring', 'headers')
  redact(record.response, 'headers')
}
