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

/** Sections of the program. */
const sections = [
  ...['key-auth', 'basic-auth', 'hmac-auth', 'jwt', 'ldap-auth', 'oauth2', 'session', 'acl', 'cors'],
  ...['rate-limiting', 'response-ratelimiting', 'request-size-limiting', 'ip-restriction', 'bot-detection'],
  ...['request-transformer', 'response-transformer', 'request-termination', 'redirect', 'correlation-id'],
  ...['grpc-web', 'proxy-cache', 'standard-webhooks', 'prometheus', 'logs', 'combined'],
]

/** Requests by section. docs/kong-differences.md has the reason for each. */
type Requests = Readonly<Record<string, readonly string[]>>

/** Their recorded response is wrong by an RFC or by Kong's own tests, or the contract marks it as a bug. */
const corrected: Requests = {
  jwt: ['issuer as number', 'exp too far'],
  oauth2: [
    // invalid_grant
    ...['code again', 'code unknown', 'code of another client', 'refresh again', 'refresh unknown'],
    // Commas in the challenge.
    ...['resource, wrong', 'old token after refresh'],
  ],
  'rate-limiting': ['hidden headers, refused'],
  'response-ratelimiting': [
    // The upstream gets what is left of each limit.
    ...['nothing used', 'one video', 'both', 'used up', 'used up, unknown name', 'negative'],
    // Clients do not, if it is hidden.
    ...['name without number', 'own header'],
  ],
  'request-size-limiting': ['over, 100-continue'],
  'request-transformer': ['template of a removed header, in the query only'],
  'proxy-cache': ['cookie again'],
  'standard-webhooks': ['in the future'],
  combined: ['bad protocols of the route, by name'],
}

/** Here Troop chooses to differ. */
const chosen: Requests = {
  'key-auth': ['forged identity', 'realm', 'body that is no json'],
  jwt: ['secret with a slash is none'],
  // Templates that cannot work are refused.
  'request-transformer': [
    'request-transformer on rtsyntax',
    'template with a syntax error',
    'bad template syntax',
  ],
  'response-transformer': ['big numbers'],
  logs: ['bad lua'],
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
    const compared = records.filter((record) => {
      const [, section = '', request = ''] = /^\{"name":"([^:]+): ([^"]*)/.exec(record) ?? []
      // Troop does not have this plugin.
      return sections.includes(section) && !request.startsWith('zipkin')
    })
    await writeFile(recorded, comparable(compared.join('\n')))
    await writeFile(ours, comparable(await readFile(ours, 'utf8')))
    const different = await runProgram(process.execPath, join(folder, 'diff.mjs'), recorded, ours, 'short')
    const [faults, choices] = [namesOf(corrected), namesOf(chosen)]
    expect(different.trim().split('\n').slice(0, -1)).have.members([...faults, ...choices])

    const equal = compared.length - faults.length - choices.length
    expect(equal / compared.length).to.be.at.least(0.95)
    expect(await readFile(join(import.meta.dirname, '../../docs/kong-differences.md'), 'utf8')).to.contain(
      `Of ${compared.length} recorded responses, ${equal} are equal, ${faults.length} correct known faults, and ${choices.length} differ`,
    )
  })
})

function namesOf(requests: Requests): string[] {
  return Object.entries(requests).flatMap(([section, all]) => all.map((name) => `${section}: ${name}`))
}

/** Keeps the set-up, these sections, and what other sections define for them. */
function chosenParts(program: string, folder: string): string {
  const [head = '', ...parts] = program.split(/^(?=section\()/m)
  const kept = parts.map((part) => {
    const [, name = ''] = /^section\('([^']+)'/.exec(part) ?? []
    if (name === 'consumers' || sections.includes(name)) return part
    return part.match(/^const (?:dir|term) = [^;]*;?$/gm)?.join('\n') ?? ''
  })
  const harness = pathToFileURL(join(folder, 'plugins-harness.mjs')).href
  // The receiver tells records apart by their path, which has the query of the endpoint with Troop alone.
  const text = kept.join('\n').replaceAll(", 'hlog', ", ", 'hlog?q=1', ")
  return `${head.replace('./plugins-harness.mjs', harness)}${text}\nfinish()\n`
}

/**
 * Ids are numbered through all sections. What diff.mjs leaves out of responses, headers of the connection and names of
 * products, also stands in log records and in what receivers get. Troop's own metrics are left out, as its own headers are.
 */
function comparable(lines: string): string {
  const connection = ['connection', 'transfer-encoding', 'te']
  const isHidden = (name: string, value: unknown) =>
    connection.includes(name) ||
    name.startsWith('troop_') ||
    (name === 'user-agent' && String(value).startsWith('lua-resty-http/'))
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
