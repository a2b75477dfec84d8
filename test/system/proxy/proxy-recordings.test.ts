// Compares the responses of nodes with recorded responses of a real Kong. The program that made the
// recordings also sends the requests.
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { isSame, playRecordings } from '../../support/admin/admin-recordings.ts'
import { requireContract } from '../../support/contract-folder.ts'
import { freePort } from '../../support/network/free-port.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { runProgram } from '../../support/programs/run-program.ts'

/**
 * The records to which Troop responds differently, by the reason. docs/internals/kong-differences.md and the
 * manual describe them.
 */
const differences: Readonly<Record<string, readonly string[]>> = {
  'The spelling of a host does not choose the route': [
    'match: host in upper case',
    'match: host with a dot at the end',
    'host: preserve_host, upper case',
  ],
  'Servers could read the request in different ways, so it is refused': [
    'path as sent: /a#b',
    'raw: header without colon',
    'raw: line feeds alone',
    'raw: unknown Expect',
    'raw: HTTP/1.2',
  ],
  "A client's Forwarded is dropped": ['up: forged X-Forwarded'],
  'All lines of X-Forwarded-For pass': ['up: two X-Forwarded-For lines'],
  'Headers may be larger': [
    'down: header of 4100 bytes',
    'down: header of 9000 bytes',
    'raw: long header',
    'raw: long header, html',
  ],
  'A 103 is not taken for the last response': ['down: early hints first'],
  'An invalid status line becomes 502': [
    'down: no status line',
    'down: status 99',
    'down: status of four digits',
  ],
  'Kong misspells SameSite': ['hash: no cookie yet'],
  'An upgrade needs the header Connection (RFC 9110, 7.8)': ['websocket: without Connection'],
  'The host in the request target counts (RFC 9112, 3.2.2)': ['raw: whole URL, other Host'],
  'Bytes outside ASCII are percent-encoded': ['raw: path outside ASCII'],
  "The status is the one that gRPC's mapping gives": ['grpc: no route', 'grpc: upstream down'],
  'A status of gRPC comes with the HTTP status 200': ['grpc: no service'],
}

/** The settings for each of the program's request lists. Each list has a file with Kong's responses. */
const lists: Readonly<Record<string, readonly [file: string, settings: JsonObject]>> = {
  proxy: ['proxy.jsonl', {}],
  trusted: ['proxy-trusted.jsonl', { trusted_ips: ['127.0.0.1'] }],
}

/**
 * The program's upstreams respond 150 ms before or after a read timeout, and a busy machine delays them by
 * more. With these times, the timely responses have more than a second to spare, and the late ones never
 * come.
 */
const patientTimes = [
  ['read_timeout: 300', 'read_timeout: 1500'],
  ['wait=450', 'wait=600000'],
  ['pause=600', 'pause=600000'],
] as const

describe("requests to a node, compared with Kong's recorded responses", () => {
  let group: NodeGroup

  before(async () => {
    group = await NodeGroup.make()
  })
  after(() => group?.remove())

  it('give the same responses, except for the listed differences', async function () {
    const folder = requireContract(this, 'v3/recordings')
    const different: string[] = []
    for (const [list, [file, settings]] of Object.entries(lists)) {
      const node = await group.start(settings)
      await copyForTest(folder, ['record.mjs', 'proxy-requests.mjs', file], node.dir)
      const files = [join(node.dir, file), await recordOurs(node, list)]
      const names = await runProgram(process.execPath, join(folder, 'diff.mjs'), ...files, 'short')
      // The last line has the counts.
      different.push(...names.trim().split('\n').slice(0, -1))
      await node.remove()
    }
    expect(different).to.have.members(Object.values(differences).flat())
  })

  it('give the same health of targets', async function () {
    const node = await group.start()
    const comparisons = await playRecordings(requireContract(this, 'v3'), node.gatewayAdmin)
    const different = comparisons.filter((comparison) => !isSame(comparison))
    expect(comparisons).to.have.length(16)
    expect(different).to.deep.equal([])
  })
})

/** Copies the program and Kong's responses, with `patientTimes`, and with free ports for its fixed ones. */
async function copyForTest(folder: string, names: readonly string[], to: string): Promise<void> {
  const ports = await Promise.all(Array.from({ length: 10 }, freePort))
  for (const name of names) {
    let text = await readFile(join(folder, name), 'utf8')
    for (const [recorded, patient] of name === 'proxy-requests.mjs' ? patientTimes : []) {
      expect(text.includes(recorded), `${name} has ${recorded}`).to.equal(true)
      text = text.replaceAll(recorded, patient)
    }
    await writeFile(
      join(to, name),
      text.replace(/\b2192(\d)\b/g, (_, i) => String(ports[i])),
    )
  }
}

/** Returns the path of the file with the node's responses. */
async function recordOurs(node: NodeProcess, list: string): Promise<string> {
  const [admin, proxy] = [node.gatewayAdmin, node.proxy].map((origin) => new URL(origin).port) as [
    string,
    string,
  ]
  const ours = join(node.dir, 'ours.jsonl')
  await runProgram(
    process.execPath,
    join(node.dir, 'record.mjs'),
    admin,
    proxy,
    ours,
    list,
    String(node.tlsPort),
  )
  return ours
}
