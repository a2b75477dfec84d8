import { once } from 'node:events'
import { createServer } from 'node:http'
import { createSecureServer } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { expect } from 'chai'
import { certificate, certificateKey } from '../support/network/certificate.ts'
import { createBodyUpstream } from './everyday/body-upstream.ts'
import { busyNote } from './everyday/busy-note.ts'
import { chartOf } from './everyday/chart.ts'
import { Client } from './everyday/client.ts'
import { openSocket } from './everyday/connection.ts'
import type { Comparison } from './everyday/costs.ts'
import { Http1Connection } from './everyday/http1-connection.ts'
import { tablesOf } from './everyday/tables.ts'
import { browsing, exchangeOf, type Traffic, trafficOf } from './everyday/traffic.ts'

interface Response {
  statusCode: number
  end(body: Buffer): unknown
}

/** Resolves with the number of responses to one request on each slot. */
async function requestOnce(traffic: Traffic, status: number, body: Buffer): Promise<number> {
  const respond = (_request: unknown, response: Response) => {
    response.statusCode = status
    response.end(body)
  }
  const server =
    traffic.protocol === 'http'
      ? createServer(respond)
      : createSecureServer({ cert: certificate, key: certificateKey }, respond)
  await using releases = new AsyncDisposableStack()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  releases.defer(() => void server.close())
  const client = await Client.connect((server.address() as AddressInfo).port, traffic)
  releases.defer(() => client.close())
  return await client.saturate(0)
}

for (const traffic of ['http', 'http2'].map(trafficOf))
  describe(`benchmark load client over ${traffic.name}`, () => {
    const { responseBody } = browsing

    it('counts the expected responses', async () => {
      expect(await requestOnce(traffic, 200, responseBody)).to.equal(50)
    })

    it('throws for an unexpected status', async () => {
      expect(await requestOnce(traffic, 429, responseBody).catch(String)).to.include('unexpected response')
    })

    it('throws for an unexpected body', async () => {
      const other = Buffer.from(responseBody).reverse()
      expect(await requestOnce(traffic, 200, other).catch(String)).to.include('unexpected response')
    })

    it('throws for a truncated body', async () => {
      const other = responseBody.subarray(0, -1)
      expect(await requestOnce(traffic, 200, other).catch(String)).to.include('unexpected response')
    })
  })

describe('benchmark upstream that verifies request bodies', () => {
  const server = createBodyUpstream()
  before(() => once(server.listen(0, '127.0.0.1'), 'listening'))
  after(() => void server.close())

  /** Sends a body twice on one connection. */
  async function send(id: string, change = (body: Buffer) => body): Promise<string> {
    const exchange = exchangeOf(trafficOf(id))
    const socket = await openSocket((server.address() as AddressInfo).port)
    const connection = new Http1Connection(socket, { ...exchange, body: change(exchange.body as Buffer) })
    const askTwice = async () => {
      if (id === 'websocket') await connection.upgrade()
      await connection.ask()
      await connection.ask()
    }
    return askTwice()
      .then(() => 'accepted', String)
      .finally(() => connection.close())
  }

  for (const id of ['post', 'upload', 'websocket']) {
    it(`accepts the body of ${id}`, async () => {
      expect(await send(id)).to.equal('accepted')
    })

    it(`rejects the body of ${id} if its last byte differs`, async () => {
      const change = (body: Buffer) => Buffer.concat([body.subarray(0, -1), Buffer.of(~(body.at(-1) ?? 0))])
      expect(await send(id, change)).to.include('unexpected response')
    })
  }
})

describe('result tables and chart of the everyday benchmark', () => {
  const resultOf = (name: string, cpuMs: number, tookMs: number[] = []) => {
    const batch = { requests: 1000, cpuMs, wallMs: cpuMs, loadCpuMs: 20 }
    return { name, batches: [batch, batch], tookMs }
  }
  const times = Array.from({ length: 1000 }, (_, i) => (i + 1) / 100)
  const nodes = [resultOf('Troop in old', 150, times), resultOf('Troop', 75, times)]
  const comparisons: Comparison[] = [
    {
      traffic: trafficOf('http2'),
      results: [
        resultOf('nginx', 50, times),
        resultOf('Caddy', 250),
        resultOf('bare Node', 100, times),
        ...nodes,
      ],
      pacedPerS: 6000,
    },
    { traffic: trafficOf('jwt'), results: [resultOf('nginx', 25), ...nodes], pacedPerS: undefined },
  ]

  it("lists costs as multiples of nginx's, the ratio to another checkout, and a dash for a missing peer", () => {
    expect(tablesOf(comparisons))
      .to.include('| HTTP/2 | **1.5** | 75 | 5.0 | 2.0 | 3.0 | 0.50 ± 0.00 |')
      .and.include('| jwt, 10,000 callers | **3.0** | 75 | – | – | 6.0 | 0.50 ± 0.00 |')
      .and.include('no true floor, with: HTTP/2.')
  })

  it('lists p99 and p99.9, except for a peer that cannot reach the rate', () => {
    expect(tablesOf(comparisons)).to.include('| 6,000 | 1,000 | 9.90 / 9.99 | 9.90 / 9.99 | overloaded |')
  })

  it('gives the ratio to Kong, and no times for a peer that was not measured for that row', () => {
    const results = [resultOf('nginx', 50, times), resultOf('Kong', 300), ...nodes]
    const tables = tablesOf([...comparisons, { traffic: trafficOf('plugins'), results, pacedPerS: 4000 }])
    expect(tables)
      .to.include('| Troop ÷ Troop in old | Troop ÷ Kong |')
      .and.include('| 6.0 | 0.50 ± 0.00 | 0.25 ± 0.00 |')
      .and.include('| 4,000 | 1,000 | 9.90 / 9.99 | 9.90 / 9.99 | – | – |')
  })

  it('draws bars in proportion, and describes them in alternative text', () => {
    const chart = chartOf(comparisons)
    const widths = [...chart.matchAll(/<rect x[^>]* width="(\d+)"/g)].map(([, width]) => Number(width))
    expect(widths.map((width) => width / (widths[1] as number))).to.deep.equal([0.3, 1, 0.6])
    expect(chart).to.include('HTTP/2: Troop 1.5, Caddy 5.0. jwt, 10,000 callers: Troop 3.0.')
  })
})

describe('note on how busy the proxies were', () => {
  const full = { traffic: 'HTTP/2', proxy: 'nginx', percent: 90 }

  it('lists the rows in which the baseline proxy was partly idle, and warns about their ratios', () => {
    const note = busyNote([full, { ...full, traffic: 'unary gRPC', percent: 89 }], 'nginx')
    expect(note).to.include('could not keep nginx fully busy with: unary gRPC (89 %).').and.include('too low')
  })

  it('does not warn about the ratios if only a proxy other than the baseline was partly idle', () => {
    const note = busyNote([full, { ...full, proxy: 'haproxy', percent: 60 }], 'nginx')
    expect(note).to.include('could not keep haproxy').and.include('kept nginx fully busy')
  })
})
