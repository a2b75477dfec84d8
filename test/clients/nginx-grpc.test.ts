// gRPC calls that pass nginx, which speaks HTTP/2 to the gateway: as its service, and as its client.

import { status } from '@grpc/grpc-js'
import { expect } from 'chai'
import { Nginx } from '../support/programs/nginx.ts'
import { requireProgram } from '../support/programs/program.ts'
import { TestGateway } from '../support/proxy/gateway.ts'
import { GrpcClient, GrpcServer } from '../support/proxy/grpc-server.ts'
import { route } from '../support/proxy/models.ts'

describe('nginx between two gateways, over HTTP/2', () => {
  let server: GrpcServer
  let back: TestGateway
  let nginx: Nginx
  let front: TestGateway
  let client: GrpcClient

  before(async function () {
    const program = requireProgram(this, 'nginx')
    server = await new GrpcServer().start()
    back = await startGateway(server.port)
    nginx = await Nginx.start(
      program,
      ({ port }) => `
        upstream gateway { server 127.0.0.1:${back.port}; keepalive 16; }
        server {
          listen 127.0.0.1:${port} http2;
          keepalive_requests 20;
          client_max_body_size 0;
          add_header X-Connection $connection;
          location / { grpc_pass gateway; }
        }`,
    )
    front = await startGateway(nginx.port)
    client = new GrpcClient(front.tlsPort)
  })
  after(async () => {
    client?.close()
    await front?.stop()
    await nginx?.stop()
    await back?.stop()
    server?.stop()
  })

  // github.com/grpc/grpc-java/issues/8310
  it('loses no call although nginx closes each connection after 20 requests', async () => {
    const connections = new Set<unknown>()
    const callOften = async (caller: number) => {
      for (let i = 0; i < 50; i++) {
        const { code, details, message, headers } = await client.one('one', `${caller} ${i}`)
        expect([code, message], details).deep.equal([status.OK, `${caller} ${i}`])
        connections.add(headers?.get('x-connection')[0])
      }
    }
    const callsBefore = server.calls.length
    await Promise.all(Array.from({ length: 12 }, (_, caller) => callOften(caller)))
    expect(server.calls.length - callsBefore).equal(600)
    expect(connections.size).least(30)
  })

  // github.com/grpc/grpc-go/issues/577
  it('passes on a status without messages', async () => {
    expect(await client.one('fail', '')).include({ code: status.FAILED_PRECONDITION, details: 'nö: 100 %' })
  })

  it('passes on a message that is larger than all flow control windows, and its trailers', async () => {
    const { message, trailers } = await client.one('one', 'a'.repeat(20_000_000))
    expect([message.length, trailers.get('x-trailer')]).deep.equal([20_000_000, ['after']])
  })
})

async function startGateway(servicePort: number): Promise<TestGateway> {
  const gateway = await new TestGateway().start()
  route.forward(gateway, { path: '/', url: `grpc://127.0.0.1:${servicePort}`, streamsBodies: true })
  return gateway
}
