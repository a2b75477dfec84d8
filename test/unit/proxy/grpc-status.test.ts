import { expect } from 'chai'
import { Headers } from '../../../src/proxy/http/headers.ts'
import { isGrpc, trailersOnlyHeaders } from '../../../src/proxy/inbound/grpc-status.ts'

describe('response to a gRPC client in place of a plain HTTP error', () => {
  const told = (status: number, raw: string[] = [], body?: string) => {
    const head = trailersOnlyHeaders(status, raw, body === undefined ? undefined : Buffer.from(body))
    return Object.fromEntries(head.flatMap((name, i) => (i % 2 === 0 ? [[name, head[i + 1]]] : [])))
  }

  it('has the gRPC status of the HTTP status, or UNKNOWN', () => {
    const of = (status: number) => told(status)['grpc-status']
    expect([400, 401, 403, 404, 429, 500, 502, 503, 504].map(of)).deep.equal([
      '3',
      '16',
      '7',
      '12',
      '8',
      '13',
      '14',
      '14',
      '4',
    ])
    expect([200, 301, 418].map(of)).deep.equal(['2', '2', '2'])
  })

  it('keeps all headers except those about the body', () => {
    const raw = ['content-type', 'text/html', 'content-length', '5', 'content-encoding', 'gzip', 'x', '1']
    expect(told(401, raw)).deep.equal({
      ':status': '200',
      'content-type': 'application/grpc',
      x: '1',
      'grpc-status': '16',
      'grpc-message': 'Unauthorized',
    })
  })

  it('has the message of JSON, a short text, or else the reason phrase', () => {
    const of = (body: string) => told(403, [], body)['grpc-message']
    expect(of('{"message":"No"}\n')).equal('No')
    expect(of('{"error":"No"}')).equal('{"error":"No"}')
    expect(of('No\n')).equal('No')
    expect(of('<html></html>')).equal('Forbidden')
    expect(of('x'.repeat(2000))).equal('Forbidden')
  })

  it('percent-encodes the message, except printable ASCII', () => {
    expect(told(403, [], 'ü 100 %\nb')['grpc-message']).equal('%C3%BC 100 %25%0Ab')
  })

  it('is chosen by the content type of the request', () => {
    const of = (type: string) => isGrpc(Headers.from(['x', 'application/grpc', 'content-type', type]))
    expect(['application/grpc', 'application/grpc+proto', 'Application/GRPC;x=y'].map(of)).not.include(false)
    expect(['application/grpc-web', 'application/json', ''].map(of)).not.include(true)
  })
})
