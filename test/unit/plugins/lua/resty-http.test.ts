import { once } from 'node:events'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { expect } from 'chai'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { certificate, certificateKey } from '../../../support/network/certificate.ts'
import { LuaBench } from '../../../support/plugins/lua-bench.ts'

const client = 'local client, url, port = require("resty.http").new(), ... '

describe('resty.http', () => {
  let upstream: Upstream
  let lua: LuaBench

  before(async () => {
    upstream = await new Upstream().start()
    lua = new LuaBench({}, { authorities: certificate })
  })
  afterEach(() => {
    upstream.answer = undefined
  })
  after(() => upstream.stop())

  const run = (source: string) => lua.run(client + source, upstream.url, upstream.port)

  it('sends the method, query, headers and body, with their true length', async () => {
    await run(`client:request_uri(url .. "/a?lost=1", {
      method = "post", query = { q = "a b", flag = true }, body = "ä",
      headers = { ["X-Many"] = { 1, 2 }, ["content-length"] = 99 },
    })`)
    const seen = upstream.seen.at(-1)
    expect(seen).to.include({ method: 'POST', url: '/a?flag&q=a%20b', body: 'ä' })
    expect(seen?.headers).to.include({
      host: `127.0.0.1:${upstream.port}`,
      'x-many': '1, 2',
      'content-length': '2',
    })
  })

  it('returns the response, with headers in any spelling', async () => {
    upstream.answer = (_, response) =>
      response.writeHead(418, { 'X-One': 'a', 'Set-Cookie': ['b', 'c'] }).end('ä')
    const source = `local r = client:request_uri(url) return r.status, r.body, r.headers["x-one"], r.headers["SET-COOKIE"]`
    expect(await run(source)).to.deep.equal([418, 'ä', 'a', ['b', 'c']])
  })

  it('has the longer form with connect, request and a reader', async () => {
    upstream.answer = (request, response) => response.end(request.url)
    const source = `
      assert(client:connect { scheme = "http", host = "127.0.0.1", port = port })
      local r = client:request { path = "/abc" }
      return r.body_reader(2), r:read_body(), r.body_reader(), client:set_keepalive(), client:request {}`
    expect(await run(source)).to.deep.equal(['/a', 'bc', undefined, 1, undefined, 'closed'])
  })

  it('returns the reason of a failure', async () => {
    upstream.answer = (request) => request.socket.destroy()
    expect(await run('return client:request_uri(url)')).to.deep.equal([undefined, 'closed'])
    expect(await run('return client:request_uri "nonsense"')).to.deep.equal([undefined, 'bad uri: nonsense'])
    const [, reason] = await run('return client:request_uri(url, { headers = { a = "b\\r\\nc: d" } })')
    expect(reason).to.include('Invalid character in header')
  })

  it('gives up on a silent server after its timeout', async () => {
    upstream.answer = () => lua.clock.advance(500)
    expect(await run('client:set_timeout(500) return client:request_uri(url)')).to.deep.equal([
      undefined,
      'timeout',
    ])
  })

  it('rejects a response that is too large to hold @slow', async () => {
    upstream.answer = (_, response) => response.end(Buffer.alloc(8 * 2 ** 20 + 1))
    expect((await run('return client:request_uri(url)'))[1]).to.include('proxy.held_body_max')
  })

  it('verifies the server unless that is turned off', async () => {
    const server = createServer({ cert: certificate, key: certificateKey }, (_, response) =>
      response.end('secure'),
    )
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`
    const bodyWith = async (options: string) =>
      (
        await lua.run(
          `${client} local r, err = client:request_uri(url, ${options}) return err or r.body`,
          url,
        )
      )[0]
    try {
      expect(await bodyWith('{ ssl_server_name = "localhost" }')).to.equal('secure')
      expect(await bodyWith('{ ssl_server_name = "other.test", ssl_verify = false }')).to.equal('secure')
      expect(await bodyWith('{ ssl_server_name = "other.test" }')).to.include('does not match')
    } finally {
      server.close().closeAllConnections()
    }
  })

  it('sends nothing in a phase that cannot wait, and nothing again for a repeated phase', async () => {
    const { context } = lua
    const before = upstream.requests
    const made = new Map<string, Promise<never>>()
    const source = `${client} return client:request_uri(url, { method = "POST", body = port }).status`
    try {
      lua.context = { ...context, mayWait: false }
      expect((await lua.failureOf(source, upstream.url)).message).to.include('API disabled')
      lua.context = {
        ...context,
        once: ({ content: key }, act) =>
          made.get(key) ?? (made.set(key, act() as Promise<never>).get(key) as Promise<never>),
      }
      for (const body of ['a', 'a', 'b'])
        expect(await lua.run(source, upstream.url, body)).to.deep.equal([200])
      expect(upstream.requests - before).to.equal(2)
    } finally {
      lua.context = context
    }
  })
})
