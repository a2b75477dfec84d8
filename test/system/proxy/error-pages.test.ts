// A node with error templates, as its clients see it.
import { createHmac } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { freePort } from '../../support/network/free-port.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { connectHttp2, readHttp2Response } from '../../support/proxy/http2-client.ts'
import { ask, exchange, type RawResponse } from '../../support/proxy/raw-http.ts'
import { retryUntil } from '../../support/wait.ts'

const markup = `<b a="1" c='2'>\\ & %s $& ü`

const plugins = {
  key: { name: 'key-auth' },
  jwt: { name: 'jwt', config: { claims_to_verify: ['exp'] } },
  oauth: { name: 'oauth2', config: { enable_client_credentials: true } },
  markup: { name: 'request-termination', config: { status_code: 403, message: markup } },
  bare: { name: 'request-termination', config: { status_code: 410 } },
  fine: { name: 'request-termination', config: { status_code: 200, message: 'fine' } },
  written: { name: 'request-termination', config: { body: 'mine' } },
  late: { name: 'post-function', config: { header_filter: ['kong.response.error(409, "late")'] } },
  broken: { name: 'post-function', config: { header_filter: ['error("broken")'] } },
}

const quota = [
  { name: 'pre-function', config: { header_filter: ['kong.response.set_header("x-kong-limit", "sms=1")'] } },
  { name: 'response-ratelimiting', config: { policy: 'local', limits: { sms: { year: 1 } } } },
]

describe('a node with error templates @slow', () => {
  let group: NodeGroup
  let node: NodeProcess
  let port: number

  async function write(name: string, text: string): Promise<string> {
    await writeFile(join(node.dir, name), text)
    return join(node.dir, name)
  }

  before(async () => {
    group = await NodeGroup.make()
    node = await NodeProcess.prepare(group.database, { kong_env: true, cluster: patientCluster })
    group.nodes.push(node)
    const routes = Object.entries({ ...plugins, quota }).map(([name, list]) => ({
      name,
      paths: [`/${name}`],
      plugins: [list].flat(),
    }))
    const services = [
      { name: 'up', url: group.upstream.url, routes },
      {
        name: 'down',
        url: `http://127.0.0.1:${await freePort()}`,
        retries: 0,
        routes: [{ name: 'down', paths: ['/down'] }],
      },
    ]
    const consumers = [{ username: 'bob', jwt_secrets: [{ key: 'bob', secret: 'sesame' }] }]
    const env = {
      TROOP_APPLY_TEXT: JSON.stringify({ _format_version: '3.0', services, consumers }),
      TROOP_ERROR_TEMPLATE_JSON: await write('error.json', '{"détail":"%s","trace":"%s"}'),
      KONG_ERROR_TEMPLATE_HTML: await write('error.html', '<p style="width:100%">%s 5%%</p>'),
      KONG_ERROR_DEFAULT_TYPE: 'application/json',
    }
    node.how = { env }
    await node.launch()
    port = Number(new URL(node.proxy).port)
  })
  after(() => group?.remove())

  type Fields = Record<string, string>
  type Response = Pick<RawResponse, 'status' | 'headers' | 'body'>

  function overHttp1(path: string, headers: Fields = {}, method = 'GET'): Promise<Response> {
    return ask(port, path, { method, headers: ['Host', 'test', ...Object.entries(headers).flat()] })
  }

  async function overHttp2(path: string, headers: Fields = {}, method = 'GET'): Promise<Response> {
    const session = await connectHttp2(port, null)
    return readHttp2Response(session.request({ ':path': path, ':method': method, ...headers }).end()).finally(
      () => session.destroy(),
    )
  }

  function expiredToken(): string {
    const parts = [{ alg: 'HS256' }, { iss: 'bob', exp: 1 }]
    const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.')
    return `${signed}.${createHmac('sha256', 'sesame').update(signed).digest('base64url')}`
  }

  const errors: [status: number, message: string, path: string, headers?: Fields, method?: string][] = [
    [404, 'no Route matched', '/nothing'],
    [401, 'No API key', '/key'],
    [401, 'Unauthorized', '/jwt'],
    [401, 'exp: token expired', `/jwt?jwt=${expiredToken()}`],
    [410, 'Gone', '/bare'],
    [409, 'late', '/late'],
    [500, 'An unexpected error', '/broken'],
    [502, 'An invalid response', '/down'],
    [400, 'The path is ambiguous', '/fine/..%2Fkey'],
    [405, 'Method not allowed', '/key', {}, 'TRACE'],
    [414, 'URI too long', `/${'a'.repeat(9000)}`],
    [400, 'Request header or cookie too large', '/key', { cookie: 'a'.repeat(40_000) }],
  ]

  for (const [protocol, call] of Object.entries({ 'HTTP/1.1': overHttp1, 'HTTP/2': overHttp2 }))
    for (const [status, message, path, headers, method] of errors)
      it(`fills in "${message}" over ${protocol}`, async () => {
        const json = await call(path, headers, method)
        expect(json.status).to.equal(status)
        expect(JSON.parse(json.body).détail).to.include(message)
        expect(JSON.parse(json.body).trace).to.equal(json.headers['x-kong-request-id'])
        const html = await call(path, { accept: 'text/html', ...headers }, method)
        expect(html.headers['content-type']).to.equal('text/html; charset=utf-8')
        expect(html.body).to.include(`100%">${message}`)
        for (const { headers } of [json, html]) expect(headers.vary).to.match(/\bAccept$/)
      })

  it('uses the template for a request head or body that cannot be parsed', async () => {
    expect(await exchange(port, 'nonsense\r\n\r\n')).to.include('tail":"Bad request"')
    const head = 'POST /late HTTP/1.1\r\nHost: a\r\nAccept: text/html\r\n'
    for (const rest of ['a b\r\n\r\n', 'Transfer-Encoding: chunked\r\n\r\nzz\r\n'])
      expect(await exchange(port, head + rest)).to.match(/5%<\/p>$/)
  })

  it('gives a body to the rejection by response-ratelimiting', async () => {
    const response = await retryUntil(
      () => overHttp1('/quota'),
      ({ status }) => status !== 200,
    )
    expect(JSON.parse(response.body).détail).to.equal('API rate limit exceeded')
  })

  it('escapes the message for each format', async () => {
    expect(JSON.parse((await overHttp1('/markup')).body).détail).to.equal(markup)
    expect((await overHttp1('/markup', { accept: 'text/html' })).body).to.equal(
      '<p style="width:100%">&#60;b a=&#34;1&#34; c=&#39;2&#39;&#62;&#92; &#38; %s $&#38; ü 5%</p>',
    )
  })

  it('keeps the default format and the headers if the accepted format has no template', async () => {
    expect((await overHttp1('/key', { accept: 'application/xml' })).body).to.include('<message>No API key')
    const { body, headers } = await overHttp1('/jwt', { accept: 'application/xml' })
    expect([JSON.parse(body).détail, headers['www-authenticate']]).to.eql(['Unauthorized', 'Bearer'])
  })

  it('does not use templates for successes, bodies that a plugin writes, OAuth errors or gRPC', async () => {
    expect((await overHttp1('/fine')).body).to.equal('{"message":"fine"}')
    expect((await overHttp1('/written')).body).to.equal('mine')
    expect(JSON.parse((await overHttp1('/oauth')).body).error).to.equal('invalid_request')
    const { body, headers } = await overHttp2('/jwt', { 'content-type': 'application/grpc' }, 'POST')
    expect([body, headers['grpc-status']]).to.eql(['', '16'])
  })

  it('fills in no template for a gRPC call with too large a header, or to a Kong 0.8 API', async () => {
    const call = { 'content-type': 'application/grpc' }
    const large = await overHttp2('/key', { ...call, a: 'a'.repeat(17_000) }, 'POST')
    expect(large.headers['grpc-message']).to.match(/^The header has too many lines/)
    const upstream_url = `grpc://127.0.0.1:${await freePort()}`
    await node.ask('POST', '/apis', { name: 'calls', request_path: '/a.B', upstream_url })
    const failed = await overHttp2('/a.B/C', { ...call, accept: 'application/json' }, 'POST')
    expect(failed.headers['grpc-message']).to.match(/^An invalid response/)
  })

  it('reads the files again at a reload, and keeps its template if the new one is invalid', async () => {
    await write('error.json', '{"new":%s}')
    node.signal('SIGHUP')
    await node.logged(/must be JSON/)
    expect((await overHttp1('/jwt')).body).to.include('détail')
    await write('error.json', '{"new":"%s"}')
    node.signal('SIGHUP')
    await node.logged(/error_template_json.*reloaded/)
    expect((await overHttp1('/jwt')).body).to.equal('{"new":"Unauthorized"}')
  })
})
