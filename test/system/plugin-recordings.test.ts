// Puts requests to a node whose responses by a real Kong were recorded. The program that recorded them sends them.
import { readFile, writeFile } from 'node:fs/promises'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect } from 'chai'
import { requireContract } from '../support/contract-folder.ts'
import { freePort } from '../support/free-port.ts'
import { NodeGroup } from '../support/node-group.ts'
import { runProgram } from '../support/run-program.ts'

/** Sections of the program, with the requests that get other responses: docs/kong-differences.md tells why. */
const sections: Readonly<Record<string, readonly string[]>> = {
  'key-auth': ['forged identity', 'realm', 'hidden query', 'hidden form', 'body that is no json'],
  'basic-auth': [],
  'hmac-auth': [],
  jwt: ['issuer as number', 'secret with a slash is none', 'exp too far'],
  'ldap-auth': ['directory hangs up', 'anonymous'],
  acl: [],
  cors: [],
  'rate-limiting': ['hidden headers, refused'],
  'response-ratelimiting': [
    ...['used up, one more', 'negative'],
    // They are hidden.
    ...['name without number', 'own header'],
  ],
  'grpc-web': [],
  'proxy-cache': ['cookie again', 'entry gone', 'control: only-if-cached'],
  'ip-restriction': [],
  'bot-detection': [],
  redirect: [],
  'standard-webhooks': ['in the future'],
  'request-size-limiting': ['over, 100-continue'],
  'request-transformer': [
    'json',
    'template of a removed header, in the query only',
    // The upstream gets `Content-Length: 0` with a POST (RFC 9110, 8.6).
    'get to post',
    // Templates that cannot work are refused.
    ...['request-transformer on rtbad', 'template fails'],
    ...['request-transformer on rtsyntax', 'template with a syntax error', 'bad template syntax'],
  ],
  // Upstreams choose the charset of their texts.
  'response-transformer': ['json', 'big numbers', 'no json', 'text without the plugin'],
  'request-termination': [
    ...['code302', 'code403', 'code418'],
    // Plugins do not know the id of the node.
    'echo',
  ],
  'correlation-id': [],
  // There are metrics of Troop's own.
  prometheus: ['series'],
  session: [],
  oauth2: [
    ...['code, other registered uri', 'refresh, other client'],
    // invalid_grant
    ...['code again', 'code unknown', 'code of another client', 'refresh again', 'refresh unknown'],
    // Commas in the challenge.
    ...['get token', 'get authorize', 'resource, wrong', 'old token after refresh'],
  ],
  logs: ['datadog, refused', 'bad lua', 'zipkin on ziplog', 'zipkin 1', 'zipkin 2', 'zipkin 3'],
  // Kong does not look at the protocols of a route that the request names.
  combined: ['bad protocols of the route, by name'],
}

describe("plugins for routes, compared with Kong's recorded responses", () => {
  let group: NodeGroup

  before(async () => {
    group = await NodeGroup.make()
  })
  after(() => group?.remove())

  it('give the same responses', async function () {
    const folder = requireContract(this, 'v3/recordings')
    const node = await group.start({ proxy_listen_ssl: `127.0.0.1:${await freePort()}` })
    const [program, recorded, ours] = ['program.mjs', 'recorded.jsonl', 'ours.jsonl'].map((name) =>
      join(node.dir, name),
    ) as [string, string, string]
    await writeFile(program, chosenParts(await readFile(join(folder, 'plugins.mjs'), 'utf8'), folder))
    const ports = [node.gatewayAdmin, node.proxy].map((origin) => new URL(origin).port)
    await runProgram(process.execPath, program, ...ports, ours)
    const records = (await readFile(join(folder, 'plugins.jsonl'), 'utf8')).split('\n')
    const isChosen = (record: string) =>
      Object.keys(sections).some((name) => record.startsWith(`{"name":"${name}: `))
    await writeFile(recorded, comparable(records.filter(isChosen).join('\n')))
    await writeFile(ours, withoutRemainders(comparable(await readFile(ours, 'utf8'))))
    const different = await runProgram(process.execPath, join(folder, 'diff.mjs'), recorded, ours, 'short')
    const known = Object.entries(sections).flatMap(([name, all]) => all.map((each) => `${name}: ${each}`))
    expect(different.trim().split('\n').slice(0, -1)).have.members(known)
  })
})

/** Keeps the set-up, these sections, and what other sections define for them. */
function chosenParts(program: string, folder: string): string {
  const [head = '', ...parts] = program.split(/^(?=section\()/m)
  const chosen = parts.map((part) => {
    const [, name = ''] = /^section\('([^']+)'/.exec(part) ?? []
    if (name === 'consumers' || Object.hasOwn(sections, name)) return part
    return part.match(/^const (?:dir|term) = [^;]*;?$/gm)?.join('\n') ?? ''
  })
  const harness = pathToFileURL(join(folder, 'plugins-harness.mjs')).href
  // The receiver tells records apart by their path, which has the query of the endpoint with Troop alone.
  const text = chosen.join('\n').replaceAll(", 'hlog', ", ", 'hlog?q=1', ")
  return `${head.replace('./plugins-harness.mjs', harness)}${text}\nfinish()\n`
}

/**
 * Ids are numbered through all sections. What diff.mjs leaves out of responses, headers of the connection and names of
 * products, also stands in log records and in what receivers get.
 */
function comparable(lines: string): string {
  const connection = ['connection', 'transfer-encoding', 'te']
  const isHidden = (name: string, value: unknown) =>
    connection.includes(name) || (name === 'user-agent' && String(value).startsWith('lua-resty-http/'))
  const records = lines
    .replace(/<id \d+>/g, '<id>')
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

/** Upstreams get what is left of each limit, as Kong documents it. Kong 3.9 tells clients alone. */
function withoutRemainders(lines: string): string {
  return lines.replace(/("headers":\{)(?:"x-ratelimit-remaining-[a-z]+":"-?\d+",?)+(?=\},"method")/g, '$1')
}
