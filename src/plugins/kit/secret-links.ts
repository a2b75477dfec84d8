// Removes query parameters with a vault's value from the URLs in a service's response. Redirects and
// pagination links usually repeat the query that the service has received.
import { decodeParameter } from '../../base/http/query.ts'
import { withoutSecrets } from '../../base/secret-text.ts'
import type { PluginHeaders } from '../api/request.ts'
import type { NotedRequest } from '../api/shipped.ts'

type Parameter = readonly [name: string, value: string]

export function removeSecretParameters(headers: PluginHeaders, request: NotedRequest): void {
  const names = ['Location', 'Content-Location', 'Link'].filter((name) => headers.has(name))
  const secrets = names.length > 0 ? secretParametersOf(request) : []
  for (const name of secrets.length > 0 ? names : []) {
    const values = headers.all(name)
    const cleaned = values.map((value) =>
      name === 'Link'
        ? value.replace(/(?<=<)[^>]*/g, (url) => without(url, secrets))
        : without(value, secrets),
    )
    if (cleaned.every((value, i) => value === values[i])) continue
    headers.remove(name)
    for (const value of cleaned) headers.append(name, value)
  }
}

/** The client's own parameters are no secret, even if they have the same text. */
function secretParametersOf(request: NotedRequest): Parameter[] {
  const sent = new Set(partsOf(request.incoming.target).map((part) => String(parse(part))))
  return (request.query?.split('&') ?? [])
    .filter((part) => withoutSecrets(part, request) !== part)
    .map(parse)
    .filter((parameter) => !sent.has(String(parameter)))
}

/** A parameter such as `next` can hold another URL, in which the secret is encoded twice. */
function without(url: string, secrets: readonly Parameter[]): string {
  const parts = partsOf(url)
  const kept = parts.flatMap((part) => {
    const [name, value] = parse(part)
    if (secrets.some((secret) => secret[0] === name && lettersOf(secret[1]) === lettersOf(value))) return []
    const inner = without(value, secrets)
    return inner === value ? part : `${part.split('=')[0]}=${encodeURIComponent(inner.toWellFormed())}`
  })
  if (String(kept) === String(parts)) return url
  return url.replace(/\?[^#]*/, () => (kept.length > 0 ? `?${kept.join('&')}` : ''))
}

function partsOf(url: string): string[] {
  return /^[^?#]*\?([^#]*)/.exec(url)?.[1]?.split('&') ?? []
}

function parse(part: string): Parameter {
  const [name = '', value = ''] = part.split(/=(.*)/s)
  return [decodeParameter(name), decodeParameter(value)]
}

/** A service that fails to encode a value again turns its `+` into a space. */
function lettersOf(value: string): string {
  return value.replaceAll(/[^a-z\d]/gi, '')
}
