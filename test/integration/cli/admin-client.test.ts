// What a command advises if it cannot use the Admin API that `--admin` names.
import { createServer, type Server, type ServerResponse } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { expect } from 'chai'
import { adminAtUrl, callAdmin, streamFromAdmin } from '../../../src/cli/admin-client.ts'
import type { AdminFailed } from '../../../src/cli/errors.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { certificate, certificateKey } from '../../support/network/certificate.ts'
import { nextEvent } from '../../support/wait.ts'

describe('the hint of a command with --admin', () => {
  const plain = createServer((_request, response) => response.writeHead(401).end())
  const tls = createTlsServer({ cert: certificate, key: certificateKey })
  const addressOf = (server: Server) => `127.0.0.1:${(server.address() as AddressInfo).port}`
  const ownToken = process.env.TROOP_ADMIN_TOKEN

  before(() =>
    Promise.all([plain, tls].map((server) => nextEvent(server.listen(0, '127.0.0.1'), 'listening'))),
  )
  after(() => {
    if (ownToken === undefined) delete process.env.TROOP_ADMIN_TOKEN
    else process.env.TROOP_ADMIN_TOKEN = ownToken
    for (const server of [plain, tls]) server.close()
  })

  function hintFor(admin: string, token = ''): Promise<string | undefined> {
    process.env.TROOP_ADMIN_TOKEN = token
    return callAdmin(adminAtUrl(admin), '/').then(
      () => 'no error',
      (error: AdminFailed) => error.hint,
    )
  }

  it('suggests the URL scheme that fits the port', async () => {
    expect(await hintFor(addressOf(tls))).to.include(`--admin https://${addressOf(tls)}`)
    expect(await hintFor(`https://${addressOf(plain)}`)).to.include('that port does not use TLS')
  })

  it('reports what is wrong with the token, and quotes no part of it', async () => {
    const admin = addressOf(plain)
    expect(await hintFor(admin)).to.equal('set TROOP_ADMIN_TOKEN to a token')
    expect(await hintFor(admin, 'hush'))
      .to.include('removed or expired')
      .and.not.include('hush')
    expect(await hintFor(admin, 'hush:hush'))
      .to.include('omit the name')
      .and.not.include('hush')
  })
})

describe('a stream of the Admin API', () => {
  const server = createServer()
  const events = { 'Content-Type': 'text/event-stream' }
  let clock: ManualClock

  before(() => nextEvent(server.listen(0, '127.0.0.1'), 'listening'))
  after(() => server.close().closeAllConnections())

  async function open() {
    clock = new ManualClock()
    const admin = adminAtUrl(`127.0.0.1:${(server.address() as AddressInfo).port}`)
    const question = { signal: new AbortController().signal }
    const stream = streamFromAdmin(admin, '/', question, clock)
    /** Resolves with the name of the next event, or with the message of the error. */
    const read = () =>
      stream.next().then(
        ({ value }) => value[0],
        (error: Error) => error.message,
      )
    const first = read()
    const [, response] = await nextEvent(server, 'request')
    return { response: response as ServerResponse, first, read }
  }

  it('ends after three missing heartbeats, and not while heartbeats arrive', async () => {
    const { response, first, read } = await open()
    response.writeHead(200, events).write('event: ready\ndata: {}\n\n')
    expect(await first).to.equal('ready')
    for (let i = 0; i < 4; i++) {
      clock.advance(15_000)
      response.write('event: gap\ndata: {}\n\n')
      expect(await read()).to.equal('gap')
    }
    for (let i = 0; i < 3; i++) clock.advance(15_000)
    expect(await read()).to.include('has stopped responding')
    expect(clock.pending).to.equal(0)
  })

  it('reports if the server sends something else', async () => {
    for (const [status, headers, words] of [
      [404, { Server: 'troop/0.10.0' }, 'could not complete the request: 404'],
      [200, { 'Content-Type': 'text/html' }, 'not an event stream'],
      [200, events, 'closed the stream'],
    ] as const) {
      const { response, first } = await open()
      response.writeHead(status, headers).end()
      expect(await first).to.include(words)
    }
  })
})
