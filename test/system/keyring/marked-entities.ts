// Entities with a marker string in each masked field. The fields of plugins come from the declarations: a new
// one gets the marker as a string, and the write is rejected if it needs another form.
import { createPrivateKey, createPublicKey } from 'node:crypto'
import type { Json, JsonObject } from '../../../src/base/json.ts'
import { type MaskedField, maskedFields } from '../../support/model/masked-fields.ts'
import {
  certificate,
  certificateKey,
  rsaCertificate,
  rsaCertificateKey,
} from '../../support/network/certificate.ts'
import { kongId } from '../../support/node/kong-rows.ts'

export interface Marking {
  readonly word: string
  /** The URL of a test server. All addresses in the entities point to it. */
  readonly url: string
}

/** Kong 0.8's ssl plugin stores nothing in its caches, and Troop rejects any value in the other fields. */
const neverStored =
  /^config\.(_(cert|key)_der_cache|certificate|https?_proxy_host|(\w+\.)?auth\.(aws|gcp)_\w+)$/

export function storedMaskedFields(): MaskedField[] {
  return maskedFields().filter(({ path }) => !neverStored.test(path.join('.')))
}

/** Returns one row for each entity of Kong 3's model, by its name and in the order that references need. */
export function markedEntities(marking: Marking): Record<string, JsonObject[]> {
  const { word } = marking
  const to = (name: string) => ({ id: kongId(word + name) })
  const [consumer, name] = [to('consumer'), `of-${kongId(word)}`]
  const jwk = JSON.stringify({ ...createPrivateKey(certificateKey).export({ format: 'jwk' }), kid: name })
  const public_key = createPublicKey(rsaCertificateKey).export({ type: 'spki', format: 'pem' }) as string
  const lists: Record<string, JsonObject[]> = {
    certificates: [
      { cert: certificate, key: certificateKey, cert_alt: rsaCertificate, key_alt: rsaCertificateKey },
    ],
    keys: [
      { name: `jwk-${name}`, kid: name, jwk },
      { name: `pem-${name}`, kid: `pem-${name}`, pem: { private_key: rsaCertificateKey, public_key } },
    ],
    upstreams: [{ name, slots: 10, healthchecks: { active: { headers: { Authorization: [word] } } } }],
    services: [{ ...to('service'), name, protocol: 'http', host: name, port: 80 }],
    consumers: [{ ...consumer, username: name }],
    keyauth_credentials: [{ consumer, key: word }],
    basicauth_credentials: [{ consumer, username: name, password: word }],
    hmacauth_credentials: [{ consumer, username: name, secret: word }],
    jwt_secrets: [{ consumer, key: name, secret: word, algorithm: 'HS256' }],
    oauth2_credentials: [{ consumer, name, client_id: name, client_secret: word }],
    // There can be only one configuration of acme, and it would order certificates.
    plugins: markedPlugins('gateway_plugins', marking).map((plugin) =>
      plugin.name === 'acme'
        ? { ...plugin, id: kongId('acme'), enabled: false }
        : { ...plugin, service: to('service'), enabled: true },
    ),
  }
  const withIds = (kind: string, rows: JsonObject[]) => rows.map((row, i) => ({ ...to(kind + i), ...row }))
  return Object.fromEntries(Object.entries(lists).map(([kind, rows]) => [kind, withIds(kind, rows)]))
}

/** Returns each plugin that has a masked field. */
export function markedPlugins(table: 'gateway_plugins' | 'plugins', marking: Marking): JsonObject[] {
  const fields = storedMaskedFields().filter((field) => field.table === table && field.plugin)
  return [...Map.groupBy(fields, ({ plugin }) => plugin as string)].map(([name, masked]) => {
    const config = structuredClone(plainParts(marking.url)[name] ?? {})
    for (const { path } of masked) {
      const inner = path.slice(1)
      setAt(config, inner, markedValue(`${name}.${inner.join('.')}`, marking))
    }
    return { name, config }
  })
}

/** Returns what a plugin requires besides its secrets. */
function plainParts(url: string): Record<string, JsonObject> {
  const receiver = { host: '127.0.0.1', port: Number(new URL(url).port) }
  const provider = () => ({ model: { provider: 'openai' }, auth: { param_location: 'query' } })
  const llm = { route_type: 'llm/v1/chat', ...provider() }
  return {
    'ai-budget': { day: 1000 },
    'ai-prompt-decorator': { prompts: { prepend: [{ role: 'system' }], append: [{ role: 'user' }] } },
    'ai-prompt-template': { templates: [{ name: 'ask' }] },
    'ai-proxy': { ...llm, fallbacks: [provider()] },
    'ai-request-transformer': { llm },
    'ai-response-transformer': { llm },
    'aws-lambda': { ...receiver, disable_https: true },
    'azure-functions': { appname: '127', hostdomain: `0.0.1:${receiver.port}`, functionname: 'orders' },
    'file-log': { path: '/dev/null' },
    loggly: receiver,
    oauth2: { enable_client_credentials: true },
    oidc: { discovery: url },
    'openid-connect': { issuer: url, audience_required: ['api'] },
    'rate-limiting': { minute: 5 },
    'rate-limiting-advanced': { limit: [5], window_size: [60] },
    'request-validator': { version: 'draft4', parameter_schema: [{ in: 'query', name: 'page' }] },
    'response-ratelimiting': { limits: { sms: { minute: 5 } } },
    ssl: { cert: certificate },
    'tcp-log': receiver,
    'udp-log': receiver,
  }
}

/** @param path  begins with the plugin */
function markedValue(path: string, { word, url }: Marking): Json {
  const forms: readonly (readonly [RegExp, Json])[] = [
    [/-function\./, [`local secret = "${word}"`]],
    [/by_lua$/, { token: `return "${word}"` }],
    [/replace\.uri$/, `/${word}`],
    [/(upstream|endpoint|proxy)_url$/, `${url}/${word}`],
    [/^(request|response)-transformer\./, [`name:${word}`]],
    [/(headers|attributes)$/, { Authorization: word }],
    [/location$/, `${url}/?${word}`],
    [/(endpoint|uri)$/, `${url}/${word}`],
    [/email$/, `${word}@example.test`],
    [/^openid-connect\.client_/, [word]],
    [/api_spec$/, JSON.stringify({ openapi: '3.1.0', paths: { '/': { get: { summary: word } } } })],
    [/^request-validator\..*schema$/, JSON.stringify({ description: word })],
    [/^ssl\.key$/, certificateKey],
  ]
  return forms.find(([pattern]) => pattern.test(path))?.[1] ?? word
}

function setAt(record: Record<string, Json>, [name = '', ...rest]: readonly string[], value: Json): void {
  if (name === 'static_tags') record[name] = [{ name: 'token', value }]
  else if (rest.length > 0 && Array.isArray(record[name]))
    for (const one of record[name] as JsonObject[]) setAt(one, rest, value)
  else if (rest.length === 0) record[name] = value
  else {
    record[name] ??= {}
    setAt(record[name] as Record<string, Json>, rest, value)
  }
}
