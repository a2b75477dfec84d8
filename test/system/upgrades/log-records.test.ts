// A node of the last release and a new one get the same random requests, and must log and count them alike.

import { connect } from 'node:http2'
import { expect } from 'chai'
import fc from 'fast-check'
import type { JsonObject } from '../../../src/base/json.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { checkOutRelease, lastRelease } from '../../support/node/released-checkout.ts'
import { beginHttp2 } from '../../support/proxy/http2-client.ts'
import { ask, pairsOf, readFullResponse } from '../../support/proxy/raw-http.ts'
import { eventually, until } from '../../support/wait.ts'

const path = '/dev/stdout'

/** Each route has these plugins beside the global file-log and prometheus. */
const routes: Record<string, Record<string, JsonObject>> = {
  plain: {},
  guarded: { 'key-auth': { hide_credentials: true }, cors: {} },
  correlated: { 'correlation-id': { header_name: 'X-Id', generator: 'uuid' }, 'key-auth': {} },
  secret: { 'correlation-id': { header_name: 'Authorization' } },
  closed: { 'request-termination': {} },
  fields: {
    // Of a repeated header, 0.5.0 logs all lines, where Kong logs the first.
    'file-log': { path, custom_fields_by_lua: { 'route.id': 'return kong.request.get_header("apikey")' } },
  },
  edited: { 'post-function': { access: ['kong.log.set_serialize_value("request.headers.x-a", "edited")'] } },
  lua: {
    'pre-function': {
      log: ['kong.log.set_serialize_value("route.a", kong.log.serialize().request.headers["x-a"])'],
    },
  },
}

const oddName = fc.constantFrom(
  'X-A',
  'x-a',
  'X-Id',
  'x_b',
  '42',
  "!#'",
  '__proto__',
  'constructor',
  'Cookie',
)
const oddValue = fc.constantFrom('', 'a', 'b, c', '"\\', 'a\tb', '\xc3\xa9\xe2\x82\xac', '\xff')

const randomRequest = fc.record({
  protocol: fc.constantFrom('http', 'https', 'http2'),
  method: fc.constantFrom('GET', 'HEAD', 'POST'),
  route: fc.constantFrom(...Object.keys(routes), 'unknown'),
  rest: fc.constantFrom('', '/%C3%A9', '?', '?a=1&a=%22&b', '?2=%ff&1=%E2%82%AC&__proto__=x'),
  key: fc.constantFrom('anna', 'zoe', 'wrong'),
  secrets: fc.subarray(['Authorization', 'Proxy-Authorization']),
  odd: fc.array(fc.tuple(oddName, oddValue), { maxLength: 4 }),
})

const [rounds, requestsPerRound] = [6, 50]

describe('log records compared with those of the last release', () => {
  const resources = new AsyncDisposableStack()
  let older: NodeProcess
  let newer: NodeProcess

  async function write(method: string, target: string, body: JsonObject): Promise<void> {
    const { status, text } = await newer.askGateway(method, target, body)
    expect(status, text).to.be.oneOf([200, 201])
  }

  async function configure(url: string): Promise<void> {
    await write('PUT', '/services/shop', { url })
    for (const [route, plugins] of Object.entries(routes)) {
      await write('POST', '/services/shop/routes', { name: route, paths: [`/${route}`] })
      for (const [name, config] of Object.entries(plugins))
        await write('POST', `/routes/${route}/plugins`, { name, config })
    }
    for (const key of ['anna', 'zoe']) {
      await write('POST', '/consumers', { username: key })
      await write('POST', `/consumers/${key}/key-auth`, { key })
    }
    const config = {
      per_consumer: true,
      status_code_metrics: true,
      latency_metrics: true,
      bandwidth_metrics: true,
    }
    await write('POST', '/plugins', { name: 'prometheus', config })
    await write('POST', '/plugins', { name: 'file-log', config: { path } })
  }

  before(async function () {
    const release = resources.adopt(await checkOutRelease(this, lastRelease.commit), (made) => made.remove())
    const group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    await group.database.query('drop schema public cascade; create schema public')
    group.upstream.answer = (request, response) => {
      const echoed = pairsOf(request.rawHeaders).filter(([name]) => /^(x-a|42|constructor)$/i.test(name))
      request
        .resume()
        .on('end', () => response.writeHead(200, [...echoed.flat(), 'Content-Length', '2']).end('ok'))
    }
    older = await group.start({}, { checkout: release.dir })
    newer = await group.start()
    await eventually(async () =>
      expect((await newer.askGateway('GET', '/cluster?status=alive')).body.total).to.equal(2),
    )
    await configure(group.upstream.url)
  })
  after(() => resources.disposeAsync())

  it('have the same text and give the same metrics, while rows change', async () => {
    for (let round = 1; round <= rounds; round++) {
      await Promise.all([older, newer].map((node) => sendRound(node, round)))
      await write('PATCH', '/consumers/zoe', { custom_id: `"Zoë" ${round}` })
      await write('PATCH', '/routes/plain', { tags: [`é${round}`] })
      await write('PATCH', '/services/shop', { retries: round })
    }
    const [expected, lines] = [normalizedLinesOf(older), normalizedLinesOf(newer)]
    for (const [i, line] of lines.entries()) expect(line).to.equal(expected[i])
    for (const seen of ['"status":401', '"status":404', '"correlation_id":"REDACTED"', '"é5"', 'Zoë', 'é€'])
      expect(lines.join()).to.include(seen)
    await eventually(async () => {
      const metrics = await metricsOf(newer)
      expect(metrics.join()).to.include('consumer="zoe"')
      expect(metrics).to.deep.equal(await metricsOf(older))
    })
  })
})

async function sendRound(node: NodeProcess, round: number): Promise<void> {
  const tls = { rejectUnauthorized: false }
  using resources = new DisposableStack()
  const session = resources.adopt(connect(`https://127.0.0.1:${node.tlsPort}`, tls), (made) => made.destroy())
  const requests = fc.sample(randomRequest, { seed: round, numRuns: requestsPerRound })
  for (const { protocol, method, route, rest, key, secrets, odd } of requests) {
    const headers = [
      'Host',
      'shop.test:1',
      'apikey',
      key,
      ...secrets.flatMap((name) => [name, 's']),
      ...odd.flat(),
    ]
    const asked = { method, headers, ...(method === 'POST' && { body: 'body' }) }
    const target = `/${route}${rest}`
    if (protocol === 'http2') await readFullResponse(beginHttp2(session, target, asked))
    else if (protocol === 'https') await ask(node.tlsPort, target, { ...asked, tls })
    else await ask(Number(new URL(node.proxy).port), target, asked)
  }
  await until(() => linesOf(node).length === round * requestsPerRound)
}

function linesOf(node: NodeProcess): string[] {
  return node.output.match(/^\{"request".*\n/gm) ?? []
}

const varyingNumbers = /("(?:kong|proxy|request|receive|started_at|balancer_start(?:_ns)?)":)\d+/g
const varyingHeaders = /("(?:date|via|server|x-forwarded-port|x-kong-\w+-latency)":)"[^"]+"/g
/** 0.5.0 does not mask these. */
const credentials = /("(?:apikey|cookie)":)"(?:[^"\\]|\\.)*"/g
const requestIds = /"[\da-f]{32}"|(?<="(?:x-id|correlation_id)":)"[\da-f-]{36}"/g
/** The size of a response includes the varying headers. */
const responseSize = /[1-9]\d*(?=\},"latencies")/

/** Edits the text, since parsing it would hide the order of members and their escapes. */
function normalizedLinesOf(node: NodeProcess): string[] {
  return linesOf(node)
    .map((line) => line.replace(varyingNumbers, '$1…').replace(varyingHeaders, '$1…'))
    .map((line) => line.replace(credentials, '$1…'))
    .map((line) => line.replace(requestIds, '…').replace(responseSize, '…'))
    .sort()
}

/** Returns the series of the plugin, without the values that depend on time or on the size of responses. */
async function metricsOf(node: NodeProcess): Promise<string[]> {
  const { text } = await node.askGateway('GET', '/metrics')
  const series = text.match(/^kong_(http_requests_total|bandwidth_bytes|\w+_latency_ms_count)\{.*/gm) ?? []
  return series.map((line) => (line.includes('"egress"') ? line.replace(/ \d+$/, '') : line)).sort()
}
