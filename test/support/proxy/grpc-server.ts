// A gRPC server and client without a schema: messages are bytes.
import * as grpc from '@grpc/grpc-js'
import { certificate, certificateKey } from '../network/certificate.ts'
import { inTime } from '../wait.ts'

const bytes = (value: Buffer) => value
const method = (name: string, requestStream: boolean, responseStream: boolean) => ({
  path: `/test.Echo/${name}`,
  requestStream,
  responseStream,
  requestSerialize: bytes,
  requestDeserialize: bytes,
  responseSerialize: bytes,
  responseDeserialize: bytes,
})

export const service = {
  one: method('one', false, false),
  many: method('many', false, true),
  twice: method('twice', false, true),
  both: method('both', true, true),
  collect: method('collect', true, false),
  fail: method('fail', false, false),
  wait: method('wait', false, false),
}

const healths = { SERVING: 1, NOT_SERVING: 2 } as const

type Call = grpc.ServerUnaryCall<Buffer, Buffer>

export class GrpcServer {
  readonly #server = new grpc.Server({
    'grpc.max_receive_message_length': -1,
    'grpc.max_send_message_length': -1,
  })
  /** Metadata of the calls, newest last. */
  readonly calls: grpc.Metadata[] = []
  /** Number of cancelled calls. */
  cancelled = 0
  #port = 0

  /** @param health  of the server, for `grpc.health.v1`; default: it has no such service */
  async start(
    credentials = grpc.ServerCredentials.createInsecure(),
    at = '127.0.0.1:0',
    health?: keyof typeof healths,
  ): Promise<this> {
    if (health) {
      const check = { ...method('check', false, false), path: '/grpc.health.v1.Health/Check' }
      const answer = Buffer.from([8, healths[health]])
      this.#server.addService(
        { check },
        {
          check: (_call: Call, done: grpc.sendUnaryData<Buffer>) => done(null, answer),
        },
      )
    }
    this.#server.addService(service, {
      one: (call: Call, done: grpc.sendUnaryData<Buffer>) => {
        this.#note(call)
        const [answer] = call.metadata.get('x-answer')
        const trailer = new grpc.Metadata()
        trailer.set('x-trailer', 'after')
        if (answer !== undefined) {
          const header = new grpc.Metadata()
          header.set('x-header', answer)
          header.set('x-bytes-bin', Buffer.from([0, 255]))
          call.sendMetadata(header)
        }
        done(null, call.request, trailer)
      },
      many: (call: grpc.ServerWritableStream<Buffer, Buffer>) => {
        this.#note(call)
        for (let i = 0; i < Number(call.request); i++) call.write(Buffer.from(`${i}`))
        call.end()
      },
      twice: (call: grpc.ServerWritableStream<Buffer, Buffer>) => {
        for (let i = 0; i < 2; i++) call.write(call.request)
        call.end()
      },
      both: (call: grpc.ServerDuplexStream<Buffer, Buffer>) => {
        this.#note(call)
        call.on('data', (message: Buffer) => call.write(Buffer.from(`told ${message}`)))
        call.on('end', () => call.end())
      },
      collect: (call: grpc.ServerReadableStream<Buffer, Buffer>, done: grpc.sendUnaryData<Buffer>) => {
        let size = 0
        call.on('data', (message: Buffer) => {
          size += message.length
        })
        call.on('end', () => done(null, Buffer.from(`${size}`)))
      },
      fail: (_call: Call, done: grpc.sendUnaryData<Buffer>) =>
        done({ code: grpc.status.FAILED_PRECONDITION, details: 'nö: 100 %' }),
      wait: (call: Call) => {
        this.#note(call)
        call.on('cancelled', () => this.cancelled++)
      },
    })
    this.#port = await new Promise<number>((resolve, reject) => {
      this.#server.bindAsync(at, credentials, (error, port) => (error ? reject(error) : resolve(port)))
    })
    return this
  }

  get port(): number {
    return this.#port
  }

  stop(): void {
    this.#server.forceShutdown()
  }

  #note({ metadata }: { metadata: grpc.Metadata }): void {
    this.calls.push(metadata)
  }
}

export function tlsCredentials(): grpc.ServerCredentials {
  const pair = { private_key: Buffer.from(certificateKey), cert_chain: Buffer.from(certificate) }
  return grpc.ServerCredentials.createSsl(null, [pair])
}

const options = {
  'grpc.default_authority': 'test',
  'grpc.ssl_target_name_override': 'localhost',
  'grpc.max_receive_message_length': -1,
  'grpc.max_send_message_length': -1,
  'grpc.enable_retries': 0,
}

export interface GrpcCallResult {
  readonly message: string
  readonly code: grpc.status
  readonly details: string
  readonly headers: grpc.Metadata | undefined
  readonly trailers: grpc.Metadata
}

/** Calls a gateway's TLS listener with the host `test`. */
export class GrpcClient {
  readonly #client: grpc.Client

  /** @param ca  trusted certificate; default: that of the tests */
  constructor(port: number, ca = certificate) {
    const credentials = grpc.credentials.createSsl(Buffer.from(ca))
    this.#client = new grpc.Client(`localhost:${port}`, credentials, options)
  }

  async one(
    name: 'one' | 'fail' | 'wait' | 'nobody',
    message: Buffer | string,
    metadata: Record<string, string> = {},
    call: grpc.CallOptions = {},
    begun: (call: grpc.ClientUnaryCall) => void = () => {},
  ): Promise<GrpcCallResult> {
    let headers: grpc.Metadata | undefined
    const answer = Promise.withResolvers<string>()
    const status = Promise.withResolvers<grpc.StatusObject>()
    const made = this.#client.makeUnaryRequest(
      `/test.Echo/${name}`,
      bytes,
      bytes,
      Buffer.from(message),
      metadataOf(metadata),
      call,
      (_error, value) => answer.resolve(String(value ?? '')),
    )
    made.on('metadata', (metadata) => {
      headers = metadata
    })
    made.on('status', status.resolve)
    begun(made)
    const [text, { code, details, metadata: trailers }] = await inTime(
      Promise.all([answer.promise, status.promise]),
      `the status of the call ${name}`,
    )
    return { message: text, code, details, headers, trailers }
  }

  many(count: number): grpc.ClientReadableStream<Buffer> {
    return this.#client.makeServerStreamRequest('/test.Echo/many', bytes, bytes, Buffer.from(`${count}`))
  }

  both(): grpc.ClientDuplexStream<Buffer, Buffer> {
    return this.#client.makeBidiStreamRequest('/test.Echo/both', bytes, bytes)
  }

  collect(messages: readonly Buffer[]): Promise<string> {
    const collected = new Promise<string>((resolve, reject) => {
      const call = this.#client.makeClientStreamRequest<Buffer, Buffer>(
        '/test.Echo/collect',
        bytes,
        bytes,
        (error, value) => (error ? reject(error) : resolve(String(value))),
      )
      for (const message of messages) call.write(message)
      call.end()
    })
    return inTime(collected, 'the response to the call collect')
  }

  close(): void {
    this.#client.close()
  }
}

function metadataOf(values: Record<string, string>): grpc.Metadata {
  const metadata = new grpc.Metadata()
  for (const [name, value] of Object.entries(values)) metadata.set(name, value)
  return metadata
}
