// Java's HttpClient, which speaks HTTP/2 where it can and requires a challenge in each 401 response.

import { join } from 'node:path'
import { expect } from 'chai'
import { Upstream } from '../../src/testing/upstream.ts'
import { type TestDatabase, testDatabase } from '../support/datastore/postgres.ts'
import { NodeProcess } from '../support/node/node-process.ts'
import { addRoute } from '../support/node/routes.ts'
import { requireProgram } from '../support/programs/program.ts'
import { runProgram } from '../support/programs/run-program.ts'

describe("Java's HttpClient as client", () => {
  let java: string
  let database: TestDatabase
  let node: NodeProcess
  let upstream: Upstream

  before(async function () {
    java = requireProgram(this, 'java')
    database = await testDatabase()
    upstream = await new Upstream().start()
    node = await NodeProcess.start(database, { proxy_listen_ssl: '127.0.0.1:0' })
    upstream.answer = async (request, response) => {
      let bytes = 0
      for await (const chunk of request) bytes += (chunk as Buffer).length
      response.end(`${bytes}`)
    }
    for (const plugin of ['basic-auth', 'jwt', 'hmac-auth', 'none']) {
      expect((await addRoute(node, plugin, upstream.url, { request_buffering: false })).status).equal(201)
      if (plugin !== 'none') await node.askGateway('POST', `/routes/${plugin}/plugins`, { name: plugin })
    }
    await node.askGateway('POST', '/services', { name: 'shop', url: upstream.url })
    for (const name of ['open', 'closed']) {
      await node.askGateway('POST', '/services/shop/routes', { name, paths: [`/${name}`] })
    }
    await node.askGateway('POST', '/routes/closed/plugins', { name: 'key-auth' })
    await node.askGateway('POST', '/consumers', { username: 'bob' })
    await node.askGateway('POST', '/consumers/bob/basic-auth', { username: 'büro', password: 'grün:1' })
  })
  after(async () => {
    await node?.remove()
    await upstream?.stop()
    await database?.drop()
  })

  const ask = async (...urls: string[]) => {
    const program = join(import.meta.dirname, 'programs', 'Client.java')
    // Java reads its arguments in the encoding of the locale.
    const words = ['LC_ALL=C.UTF-8', java, '-Dfile.encoding=UTF-8', program, 'büro', 'grün:1', ...urls]
    return (await runProgram('env', ...words)).trim().split('\n')
  }

  it('logs in with umlauts, gets the status of a failed login, and uploads over HTTP/2', async () => {
    const tls = `https://127.0.0.1:${node.tlsPort}`
    const refused = '401 {"message":"Unauthorized"}'
    // Once it has logged in, it sends the login to all paths of that origin.
    const urls = [
      `${node.proxy}/jwt`,
      `${node.proxy}/hmac-auth`,
      `${node.proxy}/basic-auth`,
      `${tls}/none/upload`,
      `${tls}/open/upload`,
    ]
    // The page of hmac-auth has several lines, and a request id.
    const lines = (await ask(...urls)).filter((line) => line.startsWith('HTTP_'))
    expect(lines).deep.equal([
      `HTTP_1_1 ${refused}`,
      'HTTP_1_1 401 {',
      'HTTP_1_1 200 0',
      'HTTP_2 200 3000000',
      'HTTP_2 200 3000000',
    ])
  })

  it('receives the rejection from a route that requires a key', async () => {
    const [start, text] = await ask(`${node.proxy}/closed`)
    expect([start, text]).deep.equal(['HTTP_1_1 401 {', '  "message":"No API key found in request",'])
  })
})
