// Compares `troop config replay` with real gateways. One logs drawn traffic, and another gets the same
// requests with the changed files. REPLAY_SEEDS sets the number of seeds of the slow test.
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { Agent, request } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import type { ReadGateway } from '../../../src/cli/config/read-gateway.ts'
import { planOf, RecordComparer } from '../../../src/cli/replay/record-comparer.ts'
import { tableOf } from '../../../src/model/stored.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { type DrawnRequest, drawTraffic, secretWord } from '../../support/cli/drawn-traffic.ts'
import { readConfiguration, replayed } from '../../support/cli/replayed-log.ts'
import { TestGateway } from '../../support/proxy/gateway.ts'

// biome-ignore lint/suspicious/noExplicitAny: a test knows the fields of a record
type LogRecord = any

describe('troop config replay beside real gateways', () => {
  let dir: string
  let upstreams: Upstream[]

  before(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-replay-'))
    upstreams = [await new Upstream().start(), await new Upstream().start()]
  })
  after(async () => {
    for (const upstream of upstreams) await upstream.stop()
    await rm(dir, { recursive: true })
  })

  it('reports only real differences, and finds each changed route, service and path', async () => {
    await checkSeeds(1, 2)
  })

  it('does so for more seeds, finds each kind of difference, and judges 85% @slow', async () => {
    const { kinds, judged } = await checkSeeds(3, Number(process.env.REPLAY_SEEDS ?? 20))
    expect([...kinds]).to.have.members([
      'route',
      'service',
      'outcome',
      'status',
      'upstream_path',
      'upstream_query',
    ])
    expect(judged).to.be.at.least(0.85)
  }).timeout(3_600_000)

  async function checkSeeds(first: number, count: number) {
    const kinds = new Set<string>()
    const totals = { judged: 0, records: 0 }
    for (let seed = first; seed < first + count; seed++) {
      const ports = upstreams.map(({ port }) => port)
      const { before, after, requests } = drawTraffic(seed, ports, 100)
      const old = await serve(before, requests)
      const next = await serve(after, requests)
      const records = seed % 2 === 0 ? old.records : old.records.map((one, i) => asKong(one, requests[i]))
      const comparer = new RecordComparer(next.files, undefined)
      let different = 0
      for (const [i, record] of records.entries()) {
        const verdict = await comparer.compare(record)
        if (typeof verdict === 'string') continue
        const real = realDifferences(record, next.records[i], after)
        const subject = `seed ${seed}, ${JSON.stringify({ sent: requests[i], verdict, real })}`
        if (verdict) {
          different++
          kinds.add(verdict.kind)
          // Limits are never checked, so a 429 can hide another difference that the request would have met.
          if (next.records[i].response.status === 429)
            expect(real, `false report: ${subject}`).not.to.be.empty
          else expect(real, `false report: ${subject}`).to.include(verdict.kind)
        }
        const required = real.find((kind) => ['route', 'service', 'upstream_path'].includes(kind))
        if (required) expect(verdict?.kind, `missed: ${subject}`).to.equal(required)
      }
      const { report, text } = await replayed(
        dir,
        records.map((one) => JSON.stringify(one)).join('\n'),
        next.files,
      )
      expect(report).to.include({ records: requests.length, different, unreadable_lines: 0 })
      expect(text + JSON.stringify(report)).not.to.match(
        new RegExp(`${secretWord}|\\?|apikey|x-version`, 'i'),
      )
      totals.judged += report.same + report.different
      totals.records += report.records
    }
    return { kinds, judged: totals.judged / totals.records }
  }

  /** Sends the requests to a gateway with this configuration, and returns what its file-log wrote. */
  async function serve(config: JsonObject, requests: readonly DrawnRequest[]) {
    const path = join(dir, 'requests.log')
    const files = await readConfiguration(dir, {
      ...config,
      plugins: [{ name: 'file-log', config: { path } }],
    })
    const gateway = await gatewayOf(files).start()
    const agent = new Agent({ keepAlive: true })
    const methods: unknown[] = []
    try {
      for (const sent of requests) {
        const body = await new Promise<string>((resolve, reject) =>
          request({ ...sent, host: '127.0.0.1', port: gateway.port, agent }, (response) =>
            resolve(text(response)),
          )
            .on('error', reject)
            .end(sent.method === 'POST' ? 'ten bytes!' : undefined),
        )
        methods.push(/"method":"(\w+)"/.exec(body)?.[1])
      }
    } finally {
      agent.destroy()
      await gateway.stop()
    }
    const lines = (await readFile(path, 'utf8')).trim().split('\n')
    await rm(path)
    expect(lines).to.have.length(requests.length)
    return {
      files,
      records: lines.map((line, i): LogRecord => ({ ...JSON.parse(line), sentMethod: methods[i] })),
    }
  }
})

function gatewayOf(files: ReadGateway): TestGateway {
  const gateway = new TestGateway()
  const plan = planOf(files)
  for (const { entry, row } of plan.kinds.flatMap(plan.rowsOf))
    if (entry) gateway.catalog.put(tableOf(entry.entity).name, row)
  return gateway
}

/** Kong logs the query as the client sent it, and the method as plugins left it. */
function asKong(record: LogRecord, sent: DrawnRequest | undefined): LogRecord {
  const request = { ...record.request, uri: sent?.path, method: record.sentMethod ?? sent?.method }
  return { ...record, request, workspace: 'kong' }
}

/** Lists what differs between two records of a request. */
function realDifferences(old: LogRecord, next: LogRecord, files: JsonObject): string[] {
  // A route whose name is gone counts as any other with the same conditions.
  const isKept = JSON.stringify(files.routes).includes(`"${old.route?.name}"`)
  const identityOf = ({ name, protocols, paths, hosts, methods, headers, expression }: LogRecord) =>
    isKept ? name : JSON.stringify([protocols, paths, hosts, methods, headers, expression])
  const partsOf = ({ route, service, tries, response, upstream_uri: uri }: LogRecord): LogRecord => {
    const isSent = tries.length > 0
    const [path, query] = isSent ? uri.split('?') : []
    return {
      route: route && identityOf(route),
      service: `${service?.name} ${service?.port}`,
      outcome: isSent,
      status: isSent ? undefined : response.status,
      upstream_path: path,
      upstream_query: query?.split('&').sort().join('&') ?? '',
    }
  }
  const [before, after] = [partsOf(old), partsOf(next)]
  return Object.keys(before).filter(
    (kind) =>
      before[kind] !== after[kind] && (!kind.startsWith('upstream') || (before.outcome && after.outcome)),
  )
}
