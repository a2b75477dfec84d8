// Python's standard library as client of both ports, and as upstream.

import { join } from 'node:path'
import { expect } from 'chai'
import { type TestDatabase, testDatabase } from '../support/datastore/postgres.ts'
import { NodeProcess } from '../support/node/node-process.ts'
import { addRoute } from '../support/node/routes.ts'
import { curl } from '../support/programs/curl.ts'
import { requireProgram } from '../support/programs/program.ts'
import { requirePython } from '../support/programs/python.ts'
import { runProgram } from '../support/programs/run-program.ts'
import { ServerProcess } from '../support/programs/server-process.ts'
import { TestGateway } from '../support/proxy/gateway.ts'
import { route } from '../support/proxy/models.ts'

const programs = join(import.meta.dirname, 'programs')

describe('Python as client', () => {
  let python: string
  let database: TestDatabase
  let node: NodeProcess

  before(async function () {
    python = requirePython(this, 'urllib')
    database = await testDatabase()
    node = await NodeProcess.start(database, {
      admin_ssl_listen: '127.0.0.1:0',
    })
  })
  after(async () => {
    await node?.remove()
    await database?.drop()
  })

  const ask = async (...words: string[]) =>
    JSON.parse(await runProgram(python, join(programs, 'client.py'), ...words)) as [number, string][]

  it('creates consumers and keys through the Admin API, over HTTP and HTTPS', async () => {
    for (const url of [node.gatewayAdmin, `https://127.0.0.1:${node.gatewayAdminTlsPort}`]) {
      const replies = await ask('admin', url)
      expect(replies.map(([status]) => status)).deep.equal([201, 201, 201, 201])
      const bodies = replies.map(([, body]) => JSON.parse(body))
      expect(bodies[0]).include({ username: 'käthe' })
      expect(bodies.slice(2)).have.nested.property('[0].key', 'own')
      expect(bodies[3]).include({ key: 'chunks' })
      expect((await node.askGateway('DELETE', `/consumers/${encodeURIComponent('käthe')}`)).status).equal(204)
    }
  })

  it('creates services, routes and keys, and calls them', async () => {
    for (const url of [node.gatewayAdmin, `https://127.0.0.1:${node.gatewayAdminTlsPort}`]) {
      const replies = await ask('route', url, node.proxy)
      const refused = { message: 'No API key found in request' }
      expect(replies.map(([status]) => status)).deep.equal([
        201, 201, 201, 201, 201, 401, 200, 204, 204, 204, 404,
      ])
      expect(JSON.parse(replies[5]?.[1] as string)).include(refused)
      expect(replies[6]?.[1]).equal('{"message":"grüße"}')
    }
  })

  it('logs in with umlauts, in Latin-1 and UTF-8', async () => {
    await addRoute(node, 'basic', 'http://127.0.0.1:9', { paths: ['/'] })
    await node.askGateway('POST', '/routes/basic/plugins', { name: 'basic-auth' })
    await node.askGateway('POST', '/consumers', { username: 'bob' })
    await node.askGateway('POST', '/consumers/bob/basic-auth', { username: 'büro', password: 'grün:1' })
    for (const encoding of ['latin-1', 'utf-8']) {
      const [[right] = []] = await ask('basic', node.proxy, 'büro', 'grün:1', encoding)
      const [[wrong] = []] = await ask('basic', node.proxy, 'büro', 'grun:1', encoding)
      // Nothing listens behind the API, so a request that passes the plugin gets an upstream error.
      expect([right, wrong], encoding).deep.equal([502, 401])
    }
  })
})

describe('Python as HTTP/1.0 upstream', () => {
  let upstream: ServerProcess
  let gateway: TestGateway

  before(async function () {
    requireProgram(this, 'curl')
    const python = requirePython(this, 'wsgiref')
    upstream = await ServerProcess.start(python, (port) => [join(programs, 'upstream.py'), String(port)])
  })
  after(() => upstream?.stop())
  beforeEach(async () => {
    gateway = await new TestGateway().start()
    route.forward(gateway, { path: '/', url: `http://127.0.0.1:${upstream.port}`, streamsBodies: true })
  })
  afterEach(() => gateway.stop())

  it('receives a complete upload for which the client sends no length', async () => {
    const body = 'x'.repeat(50_000)
    const chunked = ['--header', 'Transfer-Encoding: chunked', '--data-binary', body]
    for (let i = 0; i < 2; i++) {
      expect(await curl(...chunked, `http://127.0.0.1:${gateway.port}/`)).equal('50000')
      const overHttp2 = ['--insecure', '--http2', ...chunked.slice(2), '--header', 'Content-Length:']
      expect(await curl(...overHttp2, `https://127.0.0.1:${gateway.tlsPort}/`)).equal('50000')
    }
  })
})
