// No caller can make the official gRPC servers close a connection that carries the calls of others.
import { mkdtemp, rm } from 'node:fs/promises'
import type { ClientHttp2Session, ClientHttp2Stream, OutgoingHttpHeaders } from 'node:http2'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { ProxyCounters } from '../../src/proxy/stats/proxy-counters.ts'
import { peerCommand } from '../support/programs/grpc-peers.ts'
import { ServerProcess } from '../support/programs/server-process.ts'
import { TestGateway } from '../support/proxy/gateway.ts'
import { connectHttp2, readHttp2Response } from '../support/proxy/http2-client.ts'
import { route } from '../support/proxy/models.ts'
import { nextEvent, until } from '../support/wait.ts'

const message = '\0\0\0\0\x01x'
const callHead = {
  ':method': 'POST',
  ':path': '/test.Echo/both',
  'content-type': 'application/grpc',
  te: 'trailers',
}

const open = (session: ClientHttp2Session, headers: OutgoingHttpHeaders = {}, waitForTrailers = false) =>
  session.request({ ...callHead, ...headers }, { waitForTrailers }).on('error', () => {})

const hundred = <T>(make: () => Promise<T>) => Promise.all(Array.from({ length: 100 }, make))

async function codeOf(call: ClientHttp2Stream): Promise<unknown> {
  const { headers, trailers } = await readHttp2Response(call.end(message))
  return (trailers ?? headers)['grpc-status']
}

const misdeeds: Record<string, (session: ClientHttp2Session) => Promise<unknown>> = {
  'sends large metadata': (session) => codeOf(open(session, { a: '~'.repeat(14_000) })),
  'sends too large a message': (session) =>
    readHttp2Response(open(session).end(`\0\0\x50\0\0${'a'.repeat(0x50_0000)}`)),
  async 'sends binary metadata that are no base64'(session) {
    for (const value of ['!!!', 'A', 'AA=A']) await codeOf(open(session, { 'a-bin': value }))
  },
  async 'sends invalid fields of gRPC'(session) {
    for (const name of ['grpc-timeout', 'grpc-encoding', 'content-type'])
      await codeOf(open(session, { [name]: 'x' }))
  },
  async 'sends trailers'(session) {
    for (const headers of [{}, { trailer: 'a' }]) {
      const call = open(session, headers, true)
      await codeOf(call.on('wantTrailers', () => call.sendTrailers({ a: 'b' })))
    }
  },
  async 'causes errors with huge texts'(session) {
    for (const bytes of [120_000, 1_000_000]) await codeOf(open(session, { 'failure-bytes': bytes }))
  },
  async 'sends many pings'(session) {
    for (let i = 0; i < 20; i++) await new Promise((resolve) => session.ping(resolve))
  },
  async 'cancels many calls'(session) {
    for (let i = 0; i < 4; i++)
      await hundred(async () => {
        const call = open(session)
        await nextEvent(call, 'response')
        await new Promise((resolve) => call.once('close', resolve).destroy())
      })
  },
  async 'lets many deadlines expire'(session) {
    for (let i = 0; i < 3; i++)
      await hundred(() => readHttp2Response(open(session, { 'grpc-timeout': '20m' })))
  },
}

for (const library of ['grpc-go', 'grpc-java'] as const)
  for (const mode of ['usual', 'strict'])
    describe(`a ${mode} server of ${library}`, () => {
      let folder: string
      let server: ServerProcess
      let gateway: TestGateway
      let caller: ClientHttp2Session
      let bystander: ClientHttp2Session

      before(async function () {
        folder = await mkdtemp(join(tmpdir(), 'troop-grpc-'))
        const [program, ...args] = await peerCommand(this, library, folder)
        server = await ServerProcess.start(program, (port) => [...args, String(port), mode])
      })
      after(async () => {
        await server?.stop()
        await rm(folder, { recursive: true })
      })
      beforeEach(async () => {
        gateway = await new TestGateway().start()
        route.forward(gateway, { path: '/', url: `grpc://127.0.0.1:${server.port}` })
        caller = await connectHttp2(gateway.port, null)
        bystander = await connectHttp2(gateway.port, null)
      })
      afterEach(async () => {
        caller.destroy()
        bystander.destroy()
        await gateway.stop()
      })

      async function expectNoHarmBy(act: () => Promise<unknown>): Promise<void> {
        const call = open(bystander)
        const answered = readHttp2Response(call)
        await nextEvent(call, 'response')
        await act()
        call.end(message)
        expect((await answered).trailers).include({ 'grpc-status': '0' })
        expect(await codeOf(open(bystander))).equal('0')
      }

      if (mode === 'usual')
        for (const [name, act] of Object.entries(misdeeds))
          it(`keeps other calls running while a caller ${name}`, () => expectNoHarmBy(() => act(caller)))
      else
        it('serves all calls with few streams on each connection, while the server closes connections at their maximum age', () =>
          expectNoHarmBy(() =>
            until(async () => {
              const codes = await Promise.all(Array.from({ length: 7 }, () => codeOf(open(caller))))
              expect(codes.join('')).equal('0000000')
              const counters = new ProxyCounters(gateway.counters)
              return counters.get('upstreamOpened') - counters.get('upstreamOpen') >= 3
            }),
          ))
    })
