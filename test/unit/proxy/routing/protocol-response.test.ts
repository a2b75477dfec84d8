import { expect } from 'chai'
import { http2Version } from '../../../../src/proxy/http/request.ts'
import { protocolOf } from '../../../../src/proxy/routing/protocol-response.ts'

describe('the protocol of an HTTP/2 request, which decides between twin routes', () => {
  for (const [type, protocol] of Object.entries({
    'application/grpc': 'grpcs',
    'application/grpc+proto': 'grpcs',
    'application/grpc-web+proto': 'https',
    'application/json': 'https',
  }))
    it(`is ${protocol} for ${type}`, () => {
      const headers = new Map([['content-type', type]])
      const request = { incoming: { httpVersion: http2Version, encrypted: true, headers }, headers }
      expect(protocolOf(request as never, () => false)).to.equal(protocol)
    })
})
