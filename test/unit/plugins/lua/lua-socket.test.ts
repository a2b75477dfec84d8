import { once } from 'node:events'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { expect } from 'chai'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { certificate, certificateKey } from '../../../support/network/certificate.ts'
import { LuaBench } from '../../../support/plugins/lua-bench.ts'

describe('LuaSocket', () => {
  let upstream: Upstream
  let other: Upstream
  let lua: LuaBench

  before(async () => {
    upstream = await new Upstream().start()
    other = await new Upstream().start()
    lua = new LuaBench()
  })
  afterEach(() => {
    upstream.answer = undefined
  })
  after(() => Promise.all([upstream.stop(), other.stop()]))

  const run = (source: string) =>
    lua.run(`local http, url, port = require "socket.http", ... ${source}`, upstream.url, other.port)

  it('returns the body, the status, the headers and the status line', async () => {
    upstream.answer = (_, response) => response.writeHead(404, { 'X-Many': ['a', 'b'] }).end('ä')
    const source =
      'local body, status, headers, line = http.request(url) return body, status, headers["x-many"], line'
    expect(await run(source)).to.deep.equal(['ä', 404, 'a, b', 'HTTP/1.1 404 Not Found'])
  })

  it('posts a form, with the credentials in the URL', async () => {
    await run('http.request(url:gsub("//", "//a:b@") .. "/p?q#f", "x=1")')
    expect(upstream.seen.at(-1)).to.include({ method: 'POST', url: '/p?q', body: 'x=1' })
    expect(upstream.seen.at(-1)?.headers).to.include({
      authorization: 'Basic YTpi',
      'content-type': 'application/x-www-form-urlencoded',
    })
  })

  it('accepts a table with a port, a source and a sink of the global ltn12', async () => {
    const [ok, body] = await run(`local chunks = {}
      return http.request { url = url, port = port, method = "PUT", source = ltn12.source.string("abc"), sink = ltn12.sink.table(chunks) },
        table.concat(chunks)`)
    expect(ok).to.equal(1)
    expect(JSON.parse(String(body))).to.include({ method: 'PUT', body: 'abc' })
    expect(other.seen.at(-1)?.method).to.equal('PUT')
  })

  it('follows five redirects, and none for a POST or if redirects are turned off', async () => {
    upstream.answer = ({ url }, response) => response.writeHead(302, { location: `${url}x` }).end()
    const source = `local function last(...) return select(3, http.request(...)).location end
      return last(url), last(url, "a=1"), last { url = url, redirect = false }`
    expect(await run(source)).to.deep.equal(['/xxxxxx', '/x', '/x'])
  })

  it('follows no redirect that would lose the body', async () => {
    upstream.answer = (_, response) => response.writeHead(307, { location: other.url }).end()
    const [, status] = await run('return http.request { url = url, source = ltn12.source.string("a") }')
    expect(status).to.equal(307)
  })

  it('never lets ssl.https send plain text to a host without a URL', async () => {
    const source = `local request = { host = "127.0.0.1", port = port }
      return http.request(request), (require("ssl.https").request(request))`
    expect(await run(source)).to.deep.equal([1, undefined])
  })

  it('sends no headers on to another origin', async () => {
    upstream.answer = (_, response) => response.writeHead(307, { location: `${other.url}/next` }).end()
    await run('http.request { url = url, headers = { Authorization = "secret" } }')
    expect(other.seen.at(-1)?.url).to.equal('/next')
    expect(other.seen.at(-1)?.headers).not.to.have.property('authorization')
  })

  it('returns nil and the reason of a failure', async () => {
    upstream.answer = (request) => request.socket.destroy()
    expect(await run('return http.request { url = url }')).to.deep.equal([undefined, 'closed'])
    expect(await run('return http.request { url = "nowhere" }')).to.deep.equal([
      undefined,
      'bad uri: nowhere',
    ])
  })

  it('verifies a certificate unless that is turned off, and follows no redirect out of TLS', async () => {
    const server = createServer({ cert: certificate, key: certificateKey }, (_, response) =>
      response.writeHead(302, { location: other.url }).end(),
    )
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`
    const source = 'return (select(2, require("ssl.https").request(...)))'
    try {
      expect(String(await lua.run(source, { url }))).to.include('certificate')
      expect(await lua.run(source, { url, verify: 'none' })).to.deep.equal([302])
    } finally {
      server.close().closeAllConnections()
    }
  })

  it('provides the current time, but neither raw sockets nor proxies', async () => {
    expect(await run('return require("socket").gettime()')).to.deep.equal([lua.clock.now() / 1000])
    expect(String(await run('return pcall(function() require("socket").tcp() end)'))).to.include(
      'no raw sockets',
    )
    expect(String(await run('return pcall(http.request, { url = url, proxy = url })'))).to.include(
      "'proxy' is not available",
    )
    const source = `local client = require("resty.http").new()
      return pcall(client.set_proxy_options, client, {}), (pcall(client.set_proxy_options, client, { https_proxy = url }))`
    expect(await run(source)).to.deep.equal([true, false])
  })
})
