import { once } from 'node:events'
import { createServer } from 'node:http'
import { createSecureServer } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { expect } from 'chai'
import { certificate, certificateKey } from '../support/network/certificate.ts'
import { busyNote } from './everyday/busy-note.ts'
import { Client } from './everyday/client.ts'
import { browsing, type Traffic, trafficOf } from './everyday/traffic.ts'

interface Response {
  statusCode: number
  end(body: Buffer): unknown
}

/** Resolves with the number of responses to one request on each slot. */
async function askOnce(traffic: Traffic, status: number, body: Buffer): Promise<number> {
  const respond = (_request: unknown, response: Response) => {
    response.statusCode = status
    response.end(body)
  }
  const server =
    traffic.protocol === 'http'
      ? createServer(respond)
      : createSecureServer({ cert: certificate, key: certificateKey }, respond)
  await using releases = new AsyncDisposableStack()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  releases.defer(() => void server.close())
  const client = await Client.connect((server.address() as AddressInfo).port, traffic)
  releases.defer(() => client.close())
  return await client.saturate(0)
}

for (const traffic of ['http', 'http2'].map(trafficOf))
  describe(`everyday load over ${traffic.name}`, () => {
    const { responseBody } = browsing

    it('counts the expected responses', async () => {
      expect(await askOnce(traffic, 200, responseBody)).to.equal(50)
    })

    it('fails at another status', async () => {
      expect(await askOnce(traffic, 429, responseBody).catch(String)).to.include('unexpected response')
    })

    it('fails at another body', async () => {
      const other = Buffer.from(responseBody).reverse()
      expect(await askOnce(traffic, 200, other).catch(String)).to.include('unexpected response')
    })

    it('fails at a body that lacks its end', async () => {
      const other = responseBody.subarray(0, -1)
      expect(await askOnce(traffic, 200, other).catch(String)).to.include('unexpected response')
    })
  })

describe('note on how busy the proxies were', () => {
  const full = { traffic: 'HTTP/2', proxy: 'nginx', percent: 90 }

  it('names the rows in which the base waited, and warns of their multiples', () => {
    const note = busyNote([full, { ...full, traffic: 'unary gRPC', percent: 89 }], 'nginx')
    expect(note).to.include('could not keep nginx fully busy with: unary gRPC (89 %).').and.include('too low')
  })

  it('does not doubt the multiples if only another proxy waited', () => {
    const note = busyNote([full, { ...full, proxy: 'haproxy', percent: 60 }], 'nginx')
    expect(note).to.include('could not keep haproxy').and.include('kept nginx fully busy')
  })
})
