// Nagle's algorithm delays a second write by 40 ms, and without keep-alive a dead service goes unnoticed.
// Before Node 24.15, `tls.connect` ignores both options, so `.ci/release node-24.9` is where these can fail.
import { createSecureServer } from 'node:http2'
import { type AddressInfo, connect, type Socket } from 'node:net'
import { mock } from 'node:test'
import { expect } from 'chai'
import { UpstreamTlsContext } from '../../../../src/proxy/outbound/upstream-tls-context.ts'
import { certificate, certificateKey } from '../../../support/network/certificate.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { ask } from '../../../support/proxy/raw-http.ts'
import { nextEvent } from '../../../support/wait.ts'

interface TcpHandle {
  setNoDelay(isOn: boolean): number
  setKeepAlive(isOn: boolean, seconds: number): number
  getpeername(address: Partial<AddressInfo>): number
}

describe('a connection to a service with TLS', () => {
  const options = { cert: certificate, key: certificateKey, allowHTTP1: true }
  const service = createSecureServer(options, (_, response) => response.end())
  let port: number
  let handles: TcpHandle
  let gateway: TestGateway

  before(async () => {
    await nextEvent(service.listen(0, '127.0.0.1'), 'listening')
    port = (service.address() as AddressInfo).port
    const socket = connect(port, '127.0.0.1') as Socket & { _handle: TcpHandle }
    await nextEvent(socket, 'connect')
    handles = Object.getPrototypeOf(socket._handle)
    socket.destroy()
  })
  after(() => void service.close())
  beforeEach(async () => {
    const tlsContext = new UpstreamTlsContext({ authorities: certificate, verify: false })
    gateway = await new TestGateway({ outbound: { tlsContext } }).start()
  })
  afterEach(async () => {
    mock.restoreAll()
    await gateway.stop()
  })

  function leadsToService(handle: unknown): boolean {
    const peer: Partial<AddressInfo> = {}
    handles.getpeername.call(handle, peer)
    return peer.port === port
  }

  for (const protocol of ['https', 'grpcs'])
    it(`has TCP_NODELAY and keep-alive with ${protocol}`, async () => {
      const spies = [mock.method(handles, 'setNoDelay'), mock.method(handles, 'setKeepAlive')]
      const { id } = gateway.add('services', { protocol, host: '127.0.0.1', port })
      gateway.add('routes', { protocols: ['http'], hosts: ['test'], service: id as string })
      expect(await ask(gateway.port, '/')).to.include({ status: 200 })
      const lastArguments = spies.map((spy) =>
        spy.mock.calls.findLast((call) => leadsToService(call.this))?.arguments.slice(0, 2),
      )
      expect(lastArguments).to.deep.equal([[true], [true, 30]])
    })
})
