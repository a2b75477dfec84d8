// A service of grpc-js with the four kinds of call. Its messages are bytes.
import { pipeline } from 'node:stream/promises'
import { promisify } from 'node:util'
import * as grpc from '@grpc/grpc-js'
import { pause, piecesOf, summarize } from './payload.ts'

export const kinds = ['unary', 'serverStream', 'clientStream', 'twoWay'] as const
export type Kind = (typeof kinds)[number]

/** The types of Node's streams demand that a destination accepts strings too. */
type Message = Uint8Array | string
type Call = grpc.ServerDuplexStream<Buffer, Message> & { readonly request: Buffer }
type Respond = grpc.sendUnaryData<Buffer>

export const asBytes = (message: Message) => message as Buffer

export async function startGrpcService(stack: AsyncDisposableStack): Promise<number> {
  const server = stack.adopt(new grpc.Server(), (server) => server.forceShutdown())
  const add = (name: string, type: string, handle: (call: Call, respond: Respond) => unknown) =>
    server.register(`/grpc/${name}`, handle as grpc.UntypedHandleCall, asBytes, asBytes, type)
  // The client reports a call that breaks.
  const ignore = () => {}
  const send = (call: Call, order: Buffer) =>
    pipeline(piecesOf(JSON.parse(String(order))), call).catch(ignore)

  add('echo', 'unary', (call, respond) => respond(null, call.request))
  add('wait', 'unary', (call, respond) => pause(Number(call.request)).then(() => respond(null, call.request)))
  add('download', 'serverStream', (call) => send(call, call.request))
  add('upload', 'clientStream', (call, respond) =>
    summarize(call).then((summary) => respond(null, Buffer.from(summary)), ignore),
  )
  add('chat', 'bidi', (call) => call.pipe(call))
  add('watch', 'bidi', (call) => call.once('data', (order) => send(call, order)))

  // A hanging call sends response headers with an id. `awaitCancel` responds once that call is cancelled.
  const cancels: Promise<unknown>[] = []
  for (const kind of kinds) {
    add(`hang-${kind}`, kind === 'twoWay' ? 'bidi' : kind, (call) => {
      const id = cancels.push(new Promise((resolve) => call.once('cancelled', resolve))) - 1
      call.sendMetadata(
        grpc.Metadata.fromHttp2Headers({ id: `${id}`, deadline: `${Number(call.getDeadline())}` }),
      )
    })
  }
  add('awaitCancel', 'unary', (call, respond) =>
    cancels[Number(call.request)]?.then(() => respond(null, call.request)),
  )
  return promisify(server.bindAsync.bind(server))('127.0.0.1:0', grpc.ServerCredentials.createInsecure())
}
