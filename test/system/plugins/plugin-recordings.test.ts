// Compares a node's responses with recorded responses of a real Kong. The program that made the recordings
// also sends the requests.
import { readFile, writeFile } from 'node:fs/promises'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect } from 'chai'
import { requireContract } from '../../support/contract-folder.ts'
import { freeAddress } from '../../support/network/free-port.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { runProgram } from '../../support/programs/run-program.ts'

/** The sections of the recording program that this test runs. */
const sections = [
  'key-auth',
  'basic-auth',
  'hmac-auth',
  'jwt',
  'ldap-auth',
  'oauth2',
  'session',
  'acl',
  'cors',
  'rate-limiting',
  'response-ratelimiting',
  'request-size-limiting',
  'ip-restriction',
  'bot-detection',
  'request-transformer',
  'response-transformer',
  'request-termination',
  'redirect',
  'correlation-id',
  'grpc-web',
  'proxy-cache',
  'standard-webhooks',
  'prometheus',
  'trace headers',
  'logs',
  'combined',
]

/**
 * The records to which Troop responds differently, by the reason. docs/internals/kong-differences.md and the
 * manual describe them.
 */
const differences: Readonly<Record<string, readonly string[]>> = {
  "A client's own identity headers never reach the service": ['key-auth: forged identity'],
  'Quotes in a realm or a message are escaped': [
    'key-auth: realm',
    'key-auth: body that is no json',
    'rate-limiting: hidden headers, refused',
  ],
  'An unknown plugin also gets a hint': ['key-auth: bad unknown plugin'],
  'acl also has include_consumer_groups, like Kong Enterprise': ['acl: acl on acl'],
  'Hiding a key keeps all other bytes': ['key-auth: hidden query', 'key-auth: hidden form'],
  'Kong fails with 500 where the client errs': ['jwt: issuer as number'],
  'A secret in base64 may have a slash': ['jwt: secret with a slash is none'],
  'The parameters of a challenge have commas between them (RFC 9110, 11.3)': [
    'jwt: exp too far',
    'oauth2: get token',
    'oauth2: get authorize',
    'oauth2: resource, wrong',
    'oauth2: old token after refresh',
  ],
  'An invalid code or refresh token is invalid_grant (RFC 6749, 5.2)': [
    'oauth2: code again',
    'oauth2: code unknown',
    'oauth2: code of another client',
    'oauth2: refresh again',
    'oauth2: refresh, other client',
    'oauth2: refresh unknown',
  ],
  'A directory that is away is a 503, after which clients try again': ['ldap-auth: directory hangs up'],
  'A refused password does not reach the service': ['ldap-auth: anonymous'],
  'The service gets what is left of each limit, and clients do not if it is hidden': [
    'response-ratelimiting: nothing used',
    'response-ratelimiting: one video',
    'response-ratelimiting: both',
    'response-ratelimiting: used up',
    'response-ratelimiting: used up, unknown name',
    'response-ratelimiting: name without number',
    'response-ratelimiting: own header',
  ],
  'A node counts alone while its store fails, and so sends the headers': ['rate-limiting: store away'],
  'Negative usage is ignored': ['response-ratelimiting: negative'],
  'An empty 429 has no type, and shows the usage that is counted': [
    'response-ratelimiting: used up, one more',
  ],
  'After 417, clients would send the body': ['request-size-limiting: over, 100-continue'],
  'Appending keeps a value that is no text': ['request-transformer: json', 'response-transformer: json'],
  'A template that cannot work is refused at the write': [
    'request-transformer: request-transformer on rtsyntax',
    'request-transformer: template with a syntax error',
    'request-transformer: bad template syntax',
  ],
  'A POST without a body has Content-Length: 0': ['request-transformer: get to post'],
  'Templates see the request as it came': [
    'request-transformer: template of a removed header, in the query only',
  ],
  'Large numbers keep their digits': ['response-transformer: big numbers'],
  'A node has one cache for all names of dictionaries': ['proxy-cache: bad dictionary'],
  'A private response is not stored': ['proxy-cache: cookie', 'proxy-cache: cookie again'],
  'The POST before it has dropped the stored response (RFC 9111, 4.4)': ['proxy-cache: no-cache ignored'],
  'A missing entry gets a true text, in the format of other errors': [
    'proxy-cache: entry gone',
    'proxy-cache: control: only-if-cached',
  ],
  'A timestamp far in the future is refused, as the standard says': ['standard-webhooks: in the future'],
  'opentelemetry also has sampling_strategy': ['trace headers: opentelemetry on otel'],
  'A tracestate does not break the trace': [
    'trace headers: otel, w3c',
    'trace headers: zipkin, w3c with tracestate',
  ],
  "The parent in B3's headers is the gateway's span of the request": ['trace headers: otel, b3'],
  'The default format counts without the other fields of propagation': [
    'trace headers: default_format jaeger, none in',
  ],
  'A request without an upstream has no upstream latency of -1': ['logs: datadog, refused'],
  'The parser of Lua has other texts': ['logs: bad lua'],
  'There is no nginx whose timers could be counted': ['prometheus: series'],
  'Kong checks the protocols only if the route is given by its id': [
    'combined: bad protocols of the route, by name',
  ],
}

describe("plugins for routes, compared with Kong's recorded responses", () => {
  let group: NodeGroup

  before(async () => {
    group = await NodeGroup.make()
  })
  after(() => group?.remove())

  it('give the same responses, except for the listed differences', async function () {
    const folder = requireContract(this, 'v3/recordings')
    // The recorded Kong had no `tracing_instrumentations`, and so sampled nothing.
    const node = await group.start({ proxy_listen_ssl: await freeAddress(), 'proxy.trace_sampling_rate': 0 })
    const [program, recorded, ours] = ['program.mjs', 'recorded.jsonl', 'ours.jsonl'].map((name) =>
      join(node.dir, name),
    ) as [string, string, string]
    await writeFile(program, chosenParts(await readFile(join(folder, 'plugins.mjs'), 'utf8'), folder))
    const ports = [node.gatewayAdmin, node.proxy].map((origin) => new URL(origin).port)
    await runProgram(process.execPath, program, ...ports, ours)
    const records = (await readFile(join(folder, 'plugins.jsonl'), 'utf8')).split('\n')
    const compared = records.filter((record) => {
      const [, section = ''] = /^\{"name":"([^:]+): /.exec(record) ?? []
      return sections.includes(section)
    })
    await writeFile(recorded, comparable(compared.join('\n')))
    await writeFile(ours, comparable(await readFile(ours, 'utf8')))
    const different = await runProgram(process.execPath, join(folder, 'diff.mjs'), recorded, ours, 'short')
    expect(different.trim().split('\n').slice(0, -1)).to.have.members(Object.values(differences).flat())
  })
})

/** Keeps the set-up, these sections, and what other sections define for them. */
function chosenParts(program: string, folder: string): string {
  const [head = '', ...parts] = program.split(/^(?=section\()/m)
  const kept = parts.map((part) => {
    const [, name = ''] = /^section\('([^']+)'/.exec(part) ?? []
    if (name === 'consumers' || sections.includes(name)) return part
    return part.match(/^const (?:dir|term) = [^;]*;?$/gm)?.join('\n') ?? ''
  })
  const harness = pathToFileURL(join(folder, 'plugins-harness.mjs')).href
  // The receiver tells records apart by their path, which includes the endpoint's query string only with
  // Troop.
  const text = kept.join('\n').replaceAll(", 'hlog', ", ", 'hlog?q=1', ")
  return `${head.replace('./plugins-harness.mjs', harness)}${text}\nfinish()\n`
}

/**
 * Normalizes recorded lines for comparison. Ids are numbered across all sections. Connection headers and
 * product names, which diff.mjs removes from responses, also appear in log records and in the data that
 * receivers get. Troop's own metrics, headers and unset fields are removed.
 */
function comparable(lines: string): string {
  const connection = ['connection', 'transfer-encoding', 'te']
  const isHidden = (name: string, value: unknown) =>
    connection.includes(name) ||
    name.startsWith('troop_') ||
    (/^(?:invalidation|upstream_headers_(?:claims|names))$/.test(name) && value === null) ||
    (name === 'user-agent' && String(value).startsWith('lua-resty-http/'))
  const records = lines
    .replace(/<id \d+>/g, '<id>')
    // The program mistakes a random decimal id for a hexadecimal one if it happens to have 16 digits.
    .replace(/(?<="x-datadog-parent-id":"|"x-cloud-trace-context":"\w+\/)<16>/g, '<number>')
    // It has no letter case.
    .replace(/%[\da-f]{2}/g, (code) => code.toUpperCase())
    // The version that receivers assume.
    .replaceAll('text/plain; version=0.0.4; charset=utf-8', 'text/plain; charset=UTF-8')
    // The program hides one name per packet; Troop's packets have several lines.
    .replaceAll(`node:${hostname().replaceAll('.', '_')}`, 'node:<hostname>')
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line, (name, value) => (isHidden(name, value) ? undefined : value)))
  return records.map((record) => JSON.stringify(record)).join('\n')
}
