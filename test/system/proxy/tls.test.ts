// The TLS listener of a real node: its certificate, and how a reload replaces it.

import { readFile, writeFile } from 'node:fs/promises'
import https from 'node:https'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import type { TLSSocket } from 'node:tls'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { makeSelfSigned } from '../../../src/node/host/self-signed.ts'
import type { KeyPair } from '../../../src/plugins/api/plugin.ts'
import type { Upstream } from '../../../src/testing/upstream.ts'
import { certificate, certificateKey } from '../../support/network/certificate.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { addRoute } from '../../support/node/routes.ts'
import { ask, connectTls } from '../../support/proxy/raw-http.ts'
import { until } from '../../support/wait.ts'

describe('TLS listener of a node', () => {
  let group: NodeGroup
  let upstream: Upstream
  let node: NodeProcess

  const prepare = async (settings: JsonObject) => {
    group = await NodeGroup.make()
    upstream = group.upstream
    node = await NodeProcess.prepare(group.database, { workers: 2, ...settings })
    group.nodes.push(node)
  }
  const launch = async () => {
    await node.launch()
    await addRoute(node, 'test', upstream.url, { paths: ['/'] })
  }

  const newPair = (serial: string) =>
    makeSelfSigned({ validFrom: 0, validTo: Date.now() + 1e9, serial: serial.repeat(16) })

  /** Writes the pair to two files in the directory of the node. */
  async function write({ certificate, key }: KeyPair): Promise<void> {
    await writeFile(join(node.dir, 'c.pem'), certificate)
    await writeFile(join(node.dir, 'k.pem'), key)
  }

  /** Returns the certificate serial numbers of ten new connections, which reach both workers. */
  async function shown(servername = 'localhost'): Promise<string[]> {
    const serials = new Set<string>()
    for (let i = 0; i < 10; i++) {
      const socket = await connectTls(node.tlsPort, { servername, rejectUnauthorized: false })
      serials.add(socket.getPeerCertificate().serialNumber)
      socket.destroy()
    }
    return [...serials]
  }

  async function reloadUntil(line: RegExp): Promise<void> {
    const { length } = node.output
    node.signal('SIGHUP')
    await until(() => line.test(node.output.slice(length)))
  }

  describe('with a self-signed certificate', () => {
    before(async () => {
      await prepare({ admin_ssl_listen: '127.0.0.1:0' })
      await launch()
    })
    after(() => group?.remove())
    /** Each test begins with the node as it was started. */
    afterEach(async () => {
      await node.configure({})
      await node.revive()
      await reloadUntil(/"msg":"reloaded"/)
    })

    it('uses the certificate of its first start again after a restart', async () => {
      expect(node.output).to.match(new RegExp(`proxy_listen_ssl\\.+127\\.0\\.0\\.1:${node.tlsPort}`))
      const ca = await readFile(join(node.dir, 'work', 'ssl', 'troop-default.crt'), 'utf8')
      const socket = await connectTls(node.tlsPort, { ca })
      expect({ ...socket.getPeerCertificate().subject }).to.deep.equal({
        C: 'US',
        ST: 'California',
        L: 'San Francisco',
        O: 'Troop',
        OU: 'IT Department',
        CN: 'localhost',
      })
      socket.destroy()
      const { body } = await ask(node.tlsPort, '/', { tls: { ca } })
      expect(JSON.parse(body).headers).to.include({ 'x-forwarded-proto': 'https' })
      const before = await shown()
      node.signal('SIGTERM')
      await node.ended()
      await node.launch()
      expect(await shown()).to.deep.equal(before)
    })

    it('presents the certificate of a server name in all workers as soon as the write returns, until it is changed or removed', async () => {
      const [first, second] = [newPair('11'), newPair('22')]
      const own = await shown('a.test')
      const fields = (pair: KeyPair) => ({ cert: pair.certificate, key: pair.key })
      const { body } = await node.askGateway('POST', '/certificates', { ...fields(first), snis: ['*.test'] })
      expect(await shown('a.test')).to.deep.equal([`01${'11'.repeat(16)}`])
      await node.askGateway('PATCH', `/certificates/${body.id}`, fields(second))
      expect(await shown('a.test')).to.deep.equal([`01${'22'.repeat(16)}`])
      expect(await shown()).to.deep.equal(own)
      await node.askGateway('DELETE', `/certificates/${body.id}`)
      expect(await shown('a.test')).to.deep.equal(own)
    })

    it('shares its certificate with the Admin API until a reload configures another one', async () => {
      const own = await readFile(join(node.dir, 'work/ssl/troop-default.crt'), 'utf8')
      const host = ['Host', `localhost:${node.gatewayAdminTlsPort}`]
      const get = (target: string, ca: string) =>
        ask(node.gatewayAdminTlsPort, target, { headers: host, tls: { ca } })
      expect((await get('/routes', own)).status).to.equal(200)
      const pair = newPair('33')
      await write(pair)
      await node.configure({
        admin_api_ssl_cert_path: join(node.dir, 'c.pem'),
        admin_api_ssl_key_path: join(node.dir, 'k.pem'),
      })
      await reloadUntil(/"admin_api_ssl_cert_path","admin_api_ssl_key_path".*"msg":"reloaded"/)
      expect((await get('/', pair.certificate)).status).to.equal(200)
      expect(await get('/', own).catch((error) => error.code)).to.equal('DEPTH_ZERO_SELF_SIGNED_CERT')
      expect(new Set(await shown()).has(`01${'33'.repeat(16)}`)).to.equal(false)
      // The files alone change: the settings stay as they are.
      const renewed = newPair('44')
      await write(renewed)
      await reloadUntil(/"applied":\["admin_api_ssl_cert_path","admin_api_ssl_key_path"\].*"msg":"reloaded"/)
      expect((await get('/routes', renewed.certificate)).status).to.equal(200)
    })

    it('trusts new CA certificates for HTTPS upstreams after a reload, also if only the file has changed', async () => {
      const secure = https.createServer({ cert: certificate, key: certificateKey }, (_request, response) => {
        response.end('fine')
      })
      await new Promise<void>((resolve) => secure.listen(0, '127.0.0.1', resolve))
      const { port } = secure.address() as AddressInfo
      await addRoute(node, 'secure', `https://localhost:${port}`)
      const statuses = async () => {
        const answers = await Promise.all(
          Array.from({ length: 10 }, () => node.call('/secure', { headers: { connection: 'close' } })),
        )
        return [...new Set(answers.map(({ status }) => status))]
      }
      expect(await statuses()).to.deep.equal([502])
      await node.logged(/self-signed certificate/)
      const path = join(node.dir, 'ca.pem')
      await writeFile(path, newPair('33').certificate)
      await node.configure({ proxy: { upstream_certificate_authority: path } })
      await reloadUntil(/"msg":"reloaded"/)
      expect(await statuses()).to.deep.equal([502])
      await writeFile(path, certificate)
      await reloadUntil(/"applied":\["proxy\.upstream_certificate_authority"\].*"msg":"reloaded"/)
      expect(await statuses()).to.deep.equal([200])
      await writeFile(path, 'hello')
      await reloadUntil(
        /proxy\.upstream_certificate_authority: \S+ca\.pem contains no PEM certificate.*reload refused/,
      )
      expect(await statuses()).to.deep.equal([200])
      await node.configure({ proxy: { upstream_verify: false } })
      await reloadUntil(/"msg":"reloaded"/)
      expect(await statuses()).to.deep.equal([200])
      secure.closeAllConnections()
      secure.close()
    })
  })

  describe('with a certificate from files', () => {
    before(async () => {
      await prepare({})
      await write(newPair('00'))
      await node.configure(files())
      await launch()
    })
    after(() => group?.remove())

    const files = (): JsonObject => ({
      ssl_cert_path: join(node.dir, 'c.pem'),
      ssl_key_path: join(node.dir, 'k.pem'),
    })
    /** Each test begins with its own certificate and key. */
    const use = async (pair: KeyPair) => {
      await write(pair)
      await reloadUntil(/"msg":"reloaded"/)
    }

    it('presents a changed certificate after a reload, under load and without closing connections', async () => {
      const [first, second] = [newPair('11'), newPair('22')]
      await use(first)
      expect(await shown()).to.deep.equal([`01${'11'.repeat(16)}`])
      const agent = new https.Agent({ keepAlive: true, maxSockets: 1 })
      const sockets = new Set<TLSSocket>()
      agent.on('free', (socket: TLSSocket) => sockets.add(socket))
      let ending = false
      const traffic = (async () => {
        // Some requests must come after the reload, however quick it was.
        for (let after = 0; after < 3; ) {
          if (ending) after++
          expect((await ask(node.tlsPort, '/', { agent, tls: { ca: first.certificate } })).status).to.equal(
            200,
          )
        }
      })()
      await write(second)
      await reloadUntil(/"applied":\["ssl_cert_path","ssl_key_path"\].*"msg":"reloaded"/)
      expect(await shown()).to.deep.equal([`01${'22'.repeat(16)}`])
      ending = true
      await traffic
      agent.destroy()
      expect(sockets.size).to.equal(1)
    })

    it('keeps its certificate if a reload finds a key that does not match, and logs file and reason', async () => {
      const pair = newPair('11')
      await use(pair)
      await write({ ...pair, key: newPair('22').key })
      await reloadUntil(
        /ssl_key_path: \S+k\.pem is not the key of the certificate in \S+c\.pem.*reload refused/,
      )
      await write({ ...pair, certificate: 'hello' })
      await reloadUntil(/ssl_cert_path: \S+c\.pem contains no PEM certificate.*reload refused/)
      expect(await shown()).to.deep.equal([`01${'11'.repeat(16)}`])
    })

    it('prevents startup if the key does not match or the port is unavailable', async () => {
      await write({ ...newPair('11'), key: newPair('22').key })
      const other = await NodeProcess.prepare(group.database, files())
      group.nodes.push(other)
      const failed = await other.launch().catch((error: Error) => error.message)
      expect(failed).to.match(/ssl_key_path: \S+k\.pem is not the key of the certificate/)
      const server = createServer()
      await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
      const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
      await other.configure({ proxy_listen_ssl: address, ssl_cert_path: '', ssl_key_path: '' })
      const taken = await other.launch().catch((error: Error) => error.message)
      expect(taken).to.include(`proxy_listen_ssl: ${address} is in use by another program`)
      server.close()
    })
  })
})
