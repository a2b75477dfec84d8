// Tests the TLS settings of a service (Kong 3's `tls_verify`, `ca_certificates`, `client_certificate`), on
// real sockets.

import { once } from 'node:events'
import https from 'node:https'
import type { AddressInfo } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { expect } from 'chai'
import { systemClock } from '../../../../src/base/clock.ts'
import { Headers } from '../../../../src/proxy/http/headers.ts'
import type { ServiceConnection } from '../../../../src/proxy/http/upstream.ts'
import type { HttpOutbound } from '../../../../src/proxy/outbound/http-outbound.ts'
import {
  certificate,
  certificateKey,
  chain,
  chainKey,
  rootCertificate,
} from '../../../support/network/certificate.ts'
import { createOutbound, upstreamAt } from '../../../support/proxy/outbound.ts'

const defaults: ServiceConnection = {
  connectMs: 5000,
  sendMs: 5000,
  readMs: 5000,
  retries: 0,
  verifiesTls: null,
  verifyDepth: null,
  authorities: undefined,
  clientCertificate: undefined,
}

describe('TLS of services', () => {
  let outbound: HttpOutbound
  let server: https.Server
  let connections: number

  beforeEach(async () => {
    connections = 0
    outbound = createOutbound({ clock: systemClock })
    const options = { cert: chain, key: chainKey, requestCert: true, rejectUnauthorized: false }
    server = https.createServer(options, ({ socket }, response) => {
      response.end((socket as TLSSocket).getPeerCertificate().subject?.CN ?? 'nobody')
    })
    server.on('secureConnection', () => connections++)
    await once(server.listen(0, '127.0.0.1'), 'listening')
  })

  afterEach(() => {
    outbound.stop()
    server.closeAllConnections()
    server.close()
  })

  /** Returns the name that the server got from the client's certificate, or the error. */
  function ask(own: Partial<ServiceConnection>): Promise<string> {
    const url = upstreamAt(`https://localhost:${(server.address() as AddressInfo).port}`)
    const headers = Headers.from(['Host', 'localhost'])
    const { promise, resolve } = Promise.withResolvers<string>()
    let body = ''
    outbound.send(
      {
        upstream: { ...url, service: { ...defaults, ...own } },
        method: 'GET',
        target: '/',
        headers,
        body: null,
        trailers: () => [],
        upgrade: null,
      },
      {
        onInformational() {},
        onHead() {},
        onRetry() {},
        onData: (chunk) => {
          body += Buffer.from(chunk)
          return true
        },
        onEnd: () => resolve(body),
        onUpgrade: () => undefined,
        onFailure: ({ reason, message }) => resolve(`${reason}: ${message}`),
      },
    )
    return promise
  }

  it('verifies certificates unless the service turns that off', async () => {
    expect(await ask({})).match(/^tls: /)
    expect(await ask({ verifiesTls: false })).equal('nobody')
    expect(await ask({ verifiesTls: true })).match(/^tls: /)
  })

  it("trusts the service's CAs, up to its verification depth", async () => {
    const authorities = [certificate, rootCertificate]
    expect(await ask({ authorities })).equal('nobody')
    expect(await ask({ authorities, verifyDepth: 1 })).equal('nobody')
    expect(await ask({ authorities, verifyDepth: 0 })).match(/^tls: .*longer than 0/)
    expect(await ask({ authorities: [certificate] })).match(/^tls: /)
  })

  it('presents the certificate of the service, on separate connections', async () => {
    const clientCertificate = { certificate, key: certificateKey }
    const other = { certificate: chain, key: chainKey }
    const unusable = { certificate, key: 'none' }
    for (let i = 0; i < 2; i++) {
      expect(await ask({ verifiesTls: false, clientCertificate })).equal('localhost')
      expect(await ask({ verifiesTls: false })).equal('nobody')
    }
    expect(connections).equal(2)
    expect(await ask({ verifiesTls: false, clientCertificate: other })).equal('localhost')
    expect(connections).equal(3)
    expect(await ask({ verifiesTls: false, clientCertificate: unusable })).match(/^client-certificate: /)
    expect(connections).equal(3)
  })
})
