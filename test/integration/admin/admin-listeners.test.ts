// Which Admin APIs of a node listen, and how they refer to each other.

import { type AddressInfo, connect, createServer, type Server } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { inspect } from 'node:util'
import { expect } from 'chai'
import Koa from 'koa'
import { AdminServer } from '../../../src/admin/listeners/admin-server.ts'
import { CleanupStack } from '../../../src/base/cleanup-stack.ts'
import { adminAddresses } from '../../../src/node/host/ports.ts'
import { AdminApis, adminUiUrl } from '../../../src/node/listeners/admin-apis.ts'
import { type Config, loadConfig } from '../../../src/settings/config.ts'
import { captureLines } from '../../../src/testing/captured-lines.ts'
import { MemoryStore } from '../../../src/testing/memory-store.ts'
import { standaloneAdminOptions } from '../../../src/testing/standalone-admin.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { certificate, certificateKey } from '../../support/network/certificate.ts'
import { plainListener } from '../../support/permissive-options.ts'
import { textHeader } from '../../support/proxy/proxy-headers.ts'
import { exchange } from '../../support/proxy/raw-http.ts'
import { nextEvent } from '../../support/wait.ts'

describe('Admin APIs of a node', () => {
  const anyPort = { host: '127.0.0.1', port: 0 }
  let resources: CleanupStack
  let other: Server
  let lines: string[]
  let taken: { host: string; port: number }

  beforeEach(async () => {
    lines = []
    resources = new CleanupStack()
    other = createServer().listen(anyPort)
    await nextEvent(other, 'listening')
    taken = { host: '127.0.0.1', port: (other.address() as AddressInfo).port }
  })
  afterEach(async () => {
    other.close()
    await resources.release()
  })

  /** Returns the URLs of the listening APIs, by setting. */
  async function start(
    changes: Pick<Partial<Config>, 'admin_listen' | 'derived'>,
  ): Promise<Record<string, string>> {
    const { config } = await loadConfig({ path: '/dev/null', env: {} })
    const options = { ...standaloneAdminOptions, store: new MemoryStore(), name: 'gw-1', pair: undefined }
    const urls: Record<string, string> = {}
    await new AdminApis().start(
      { ...options, config: { ...config, admin_api_listen: [anyPort], ...changes } as Config },
      {
        resources,
        onListening: (setting, { host, port }) => {
          urls[setting] = `http://${host}:${port}`
        },
        report: (line) => lines.push(line),
      },
    )
    return urls
  }

  it('skip an API whose default port is in use by another program', async () => {
    expect(Object.keys(await start({ admin_listen: [taken] }))).to.deep.equal(['admin_api_listen'])
    expect(lines.join()).to.match(/^127\.0\.0\.1:\d+ is in use: no Admin API for services and routes/)
  })

  it('fail to start if an explicitly configured port is in use', async () => {
    const named = { admin_listen: [taken], derived: [] }
    expect((await start(named).catch((error) => error)).code).to.equal('EADDRINUSE')
    const { config } = await loadConfig({ path: '/dev/null', env: {} })
    expect(adminAddresses(config)).to.have.keys('admin_api_listen')
    expect(adminAddresses({ ...config, ...named })).to.have.keys('admin_api_listen', 'admin_listen')
  })

  it('advertise to other machines the first Admin UI address that those can reach', () => {
    const listeners = {
      admin_listen: '0.0.0.0:8002',
      admin_listen_2: '[::]:8002',
      admin_ssl_listen: '[::1]:8444',
    }
    expect(adminUiUrl(listeners, '10.0.0.1:7946')).to.equal('http://10.0.0.1:8002')
    expect(adminUiUrl(listeners, '[fd00::1]:7946')).to.equal('http://[fd00::1]:8002')
    expect(adminUiUrl({ admin_listen: '0.0.0.0:8002' }, '[fd00::1]:7946')).to.equal(null)
  })

  it('never treat a client behind the PROXY protocol as local', async () => {
    const createApp = () =>
      new Koa().use((ctx) => void Object.assign(ctx, { body: ctx.req.socket.remoteAddress }))
    const peerFor = async (trustedIps: string[], header: string) => {
      const server = resources.use(
        'admin',
        new AdminServer({ ...standaloneAdminOptions, ...plainListener, trustedIps, createApp }),
      )
      const { port } = await server.start({ ...anyPort, proxyProtocol: true })
      return (await exchange(port, `${header}GET / HTTP/1.0\r\n\r\n`)).split('\r\n').at(-1)
    }
    const named = String(textHeader('203.0.113.7'))
    expect(await peerFor(['127.0.0.1'], named)).to.equal('203.0.113.7')
    expect(await peerFor([], named)).to.equal('0.0.0.0')
    expect(await peerFor(['127.0.0.1'], 'PROXY UNKNOWN\r\n')).to.equal('0.0.0.0')
  })

  it('do not delay shutdown for a client that never begins its TLS handshake', async () => {
    const clock = new ManualClock()
    const logged: unknown[] = []
    const logger = captureLines((line) => logged.push(line))
    const setup = { ...standaloneAdminOptions, ...plainListener, clock, logger, createApp: () => new Koa() }
    const server = new AdminServer(setup, { certificate, key: certificateKey })
    const address = await server.start({ ...anyPort, ssl: true })
    const silent = connect(address).on('error', () => {})
    await nextEvent(silent, 'connect')
    // Connections are accepted in order, so this handshake shows that the server has the silent one.
    const later = connectTls({ ...address, rejectUnauthorized: false }).on('error', () => {})
    await nextEvent(later, 'secureConnect')
    const stopped = server.stop()
    clock.advance(2000)
    await stopped
    expect(inspect(logged, { depth: 5 })).not.to.contain('ERR_TLS_HANDSHAKE_TIMEOUT')
  })

  it('serve one entity model each, and the Kong 0.8 API refers to the Kong 3 API @slow', async () => {
    const urls = await start({ admin_listen: [anyPort] })
    const get = async (setting: string, path: string) =>
      (await fetch(urls[setting] + path)).json() as Promise<{ message?: string }>
    expect(await get('admin_listen', '/services')).to.deep.equal({ data: [], next: null })
    expect(await get('admin_api_listen', '/apis')).to.deep.equal({ data: [], total: 0 })
    expect((await get('admin_api_listen', '/services/a')).message).to.match(
      /^Not found: .* admin_listen \(.*:8002 by default\)$/,
    )
    expect(await get('admin_listen', '/apis')).to.deep.equal({ message: 'Not found' })
  })
})
