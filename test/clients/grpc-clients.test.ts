// However a call ends, the official gRPC clients read the code that its documents give: PROTOCOL-HTTP2.md,
// statuscodes.md and http-grpc-status-mapping.md in https://github.com/grpc/grpc/tree/master/doc.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { status } from '@grpc/grpc-js'
import { expect } from 'chai'
import type { JsonObject } from '../../src/base/json.ts'
import { definePlugin } from '../../src/plugins/api/plugin.ts'
import {
  type GrpcCode,
  grpcLibraries,
  type PeerCall,
  PeerClient,
  peerCommand,
} from '../support/programs/grpc-peers.ts'
import { TestGateway, type TestGatewayOptions } from '../support/proxy/gateway.ts'
import { route, type Subject } from '../support/proxy/models.ts'
import { grpcHead, type ScriptedCall, ScriptedGrpcService } from '../support/proxy/scripted-grpc-service.ts'
import { inTime } from '../support/wait.ts'

const message = '\0\0\0\0\x01x'
const ok = ['grpc-status', '0']

/** The data that the service has sent when its call ends. */
const stages = {
  'before the head': undefined,
  'after a message': message,
  'within a message': `${message}\0\0\0\0\x09half`,
}

const resetCodes: Record<number, GrpcCode> = {
  0: 'INTERNAL',
  1: 'INTERNAL',
  2: 'INTERNAL',
  3: 'INTERNAL',
  4: 'INTERNAL',
  6: 'INTERNAL',
  7: 'UNAVAILABLE',
  8: 'CANCELLED',
  9: 'INTERNAL',
  10: 'INTERNAL',
  11: 'RESOURCE_EXHAUSTED',
  12: 'PERMISSION_DENIED',
}

/** Here the libraries depart from the documents, also without a gateway. */
const ownResetCodes: Record<string, typeof resetCodes> = {
  'grpc-go': { 3: 'RESOURCE_EXHAUSTED' },
  'grpc-java': { 0: 'UNAVAILABLE' },
}

const httpCodes: Record<number, GrpcCode> = {
  200: 'UNKNOWN',
  302: 'UNKNOWN',
  400: 'INTERNAL',
  401: 'UNAUTHENTICATED',
  403: 'PERMISSION_DENIED',
  404: 'UNIMPLEMENTED',
  409: 'UNKNOWN',
  429: 'UNAVAILABLE',
  500: 'UNKNOWN',
  502: 'UNAVAILABLE',
  503: 'UNAVAILABLE',
  504: 'UNAVAILABLE',
}

const faulty = definePlugin({
  name: 'faulty',
  priority: 1,
  phases: {
    access() {
      throw new Error('a mistake')
    },
  },
})

for (const library of grpcLibraries)
  describe(`the gRPC status code that ${library} reports`, () => {
    let folder: string
    let client: PeerClient
    /** All gateways run to the end, so that no channel of the client meets another gateway at its port. */
    const gateways: TestGateway[] = []
    let gateway: TestGateway
    let service: ScriptedGrpcService
    let subject: Subject
    let answer: (call: ScriptedCall) => void

    before(async function () {
      folder = await mkdtemp(join(tmpdir(), 'troop-grpc-'))
      client = new PeerClient(await peerCommand(this, library, folder))
    })
    after(async () => {
      await client?.stop()
      await Promise.all(gateways.map((one) => one.stop()))
      await rm(folder, { recursive: true })
    })
    beforeEach(async () => {
      answer = (call) => call.head().data(message).end(ok)
      service = await new ScriptedGrpcService((call) => answer(call)).start()
      await startGateway()
    })
    afterEach(() => service.stop())

    async function startGateway(options: TestGatewayOptions = {}): Promise<void> {
      gateway = await new TestGateway({ plugins: [faulty], graceMs: 1, ...options }).start()
      gateways.push(gateway)
      subject = route.forward(gateway, { path: '/', url: `grpc://127.0.0.1:${service.port}` })
    }

    const addPlugin = async (name: string, config: JsonObject = {}) =>
      subject.addPlugin(name, await route.complete(name, config))

    async function expectCode(expected: GrpcCode, call: PeerCall = {}, label = ''): Promise<void> {
      const { code, details } = await client.call(gateway.port, '/test.Echo/many', call)
      expect(code, `${label} ${details}`).equal(expected)
    }

    /** Starts a call that stays open. The result completes it, and expects OK. */
    async function holdCall(): Promise<() => Promise<void>> {
      const usual = answer
      const arrived = Promise.withResolvers<ScriptedCall>()
      answer = arrived.resolve
      const ended = expectCode('OK')
      const call = await inTime(arrived.promise, 'the call at the service')
      answer = usual
      return () => {
        usual(call)
        return ended
      }
    }

    describe('if the gateway rejects the call', () => {
      it('is UNIMPLEMENTED without a route', async () => {
        subject.remove()
        await expectCode('UNIMPLEMENTED')
      })

      it('is UNAUTHENTICATED without a key', async () => {
        await addPlugin('key-auth')
        await expectCode('UNAUTHENTICATED')
      })

      it('is PERMISSION_DENIED outside the allowed groups', async () => {
        route.addKeyHolder(gateway, 'ann', 'a')
        await addPlugin('key-auth', { key_names: ['padding'] })
        await addPlugin('acl', { allow: ['staff'] })
        await expectCode('PERMISSION_DENIED')
      })

      it('is UNAVAILABLE with request-termination', async () => {
        await addPlugin('request-termination')
        await expectCode('UNAVAILABLE')
      })

      it('is INTERNAL if a plugin throws', async () => {
        subject.addPlugin('faulty')
        await expectCode('INTERNAL')
      })

      it('is RESOURCE_EXHAUSTED above a rate limit', async () => {
        await addPlugin('rate-limiting', { year: 1 })
        await expectCode('OK')
        await expectCode('RESOURCE_EXHAUSTED')
      })

      it('is RESOURCE_EXHAUSTED for too large a message', async () => {
        await addPlugin('request-size-limiting', { allowed_payload_size: 1, size_unit: 'kilobytes' })
        await expectCode('RESOURCE_EXHAUSTED', { messageBytes: 3_000_000 })
      })

      it('is RESOURCE_EXHAUSTED for too large metadata', () =>
        expectCode('RESOURCE_EXHAUSTED', { metadataBytes: 20_000 }))

      it('is UNAVAILABLE above the limit of limit-conn, whose status is 503', async () => {
        await addPlugin('limit-conn', { conn: 1 })
        const complete = await holdCall()
        await expectCode('UNAVAILABLE')
        await complete()
      })

      for (const reserve of [0, 1])
        it(`is UNAVAILABLE if the worker is at capacity, with a reserve of ${reserve}`, async () => {
          await startGateway({ limits: { connectionsMax: 2 }, reserve })
          const held = [await holdCall(), await holdCall()]
          await expectCode('UNAVAILABLE')
          for (const complete of held) await complete()
        })
    })

    describe('if the service responds', () => {
      // github.com/traefik/traefik/issues/4181, github.com/grpc/grpc-java/issues/5176
      it("is the service's status, with and without messages", async () => {
        for (let code = 0; code <= status.UNAUTHENTICATED; code++) {
          answer = (call) =>
            call
              .head()
              .data(message)
              .end(['grpc-status', `${code}`])
          await expectCode(status[code] as GrpcCode)
          answer = (call) => call.end([...grpcHead, 'grpc-status', `${code}`])
          await expectCode(status[code] as GrpcCode)
        }
      })

      it('follows the HTTP status of a response that is not gRPC', async () => {
        for (const [http, code] of Object.entries(httpCodes)) {
          answer = (call) => call.head([':status', http, 'content-type', 'text/html']).data('<p>', true)
          await expectCode(code, {}, `page ${http}`)
          answer = (call) => call.end([':status', http])
          await expectCode(code, {}, `bare ${http}`)
        }
      })

      it("is the service's grpc-status, whatever the HTTP status is", async () => {
        answer = (call) => call.end([':status', '503', 'grpc-status', '5'])
        await expectCode('NOT_FOUND')
      })

      it('is OK after a GOAWAY that lets the call finish', async () => {
        answer = (call) => call.goaway(0).head().data(message).end(ok)
        await expectCode('OK')
      })

      it('is UNAVAILABLE if GOAWAY rejects each attempt', async () => {
        answer = (call) => call.goaway(0, 0)
        await expectCode('UNAVAILABLE')
      })

      // github.com/grpc/grpc-java/issues/2935, github.com/grpc/grpc-rust/issues/1834
      for (const bytes of [20_000, 120_000, 1_000_000])
        it(`is RESOURCE_EXHAUSTED for a status of ${bytes} bytes, while other calls go on`, async () => {
          const complete = await holdCall()
          answer = (call) => call.head().end(['grpc-status', '8', 'grpc-message', '~'.repeat(bytes)])
          await expectCode('RESOURCE_EXHAUSTED')
          await complete()
        })
    })

    it('is UNAVAILABLE if the service refuses connections', async () => {
      service.stop()
      await expectCode('UNAVAILABLE')
    })

    it('is OK while the node drains', async () => {
      const complete = await holdCall()
      await Promise.all([gateway.inbound.drain(), complete()])
    })

    for (const [stage, data] of Object.entries(stages))
      describe(stage, () => {
        /** Calls `end` when the client has read all that it can. */
        function expectAfter(end: (call: ScriptedCall) => void, code: GrpcCode, label = ''): Promise<void> {
          let open: ScriptedCall
          answer = (call) => {
            if (data === undefined) end(call)
            else open = call.head().data(data)
          }
          return expectCode(code, { onMessage: () => end(open) }, label)
        }

        it('corresponds to the error code of a stream reset', async () => {
          for (const [errorCode, code] of Object.entries({ ...resetCodes, ...ownResetCodes[library] }))
            await expectAfter((call) => call.reset(Number(errorCode)), code, `reset ${errorCode}`)
        })

        // github.com/linkerd/linkerd2/issues/4262
        it('is UNAVAILABLE if the connection ends, with GOAWAY or without', async () => {
          await expectAfter((call) => call.disconnect(), 'UNAVAILABLE')
          for (const errorCode of [0, 2])
            await expectAfter((call) => call.goaway(errorCode).disconnect(), 'UNAVAILABLE')
        })

        it('is DEADLINE_EXCEEDED after read_timeout', async () => {
          await startGateway({ outbound: { timeouts: { readMs: 100 } } })
          await expectAfter(() => {}, 'DEADLINE_EXCEEDED')
        })

        it('is DEADLINE_EXCEEDED after its own deadline', async () => {
          answer = (call) => data && call.head().data(data)
          await expectCode('DEADLINE_EXCEEDED', { deadlineMs: 100 })
        })

        it('is UNAVAILABLE if an administrator ends the call', () =>
          expectAfter(() => gateway.gateway.endRequests({ kind: 'route', ids: [subject.id] }), 'UNAVAILABLE'))

        it('is UNAVAILABLE if the node quits', () => expectAfter(() => gateway.inbound.stop(), 'UNAVAILABLE'))
      })
  })
