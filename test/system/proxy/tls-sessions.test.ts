// Where a client can resume its TLS session: at all workers of the node that has issued it, and nowhere else.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type ConnectionOptions, connect } from 'node:tls'
import { expect } from 'chai'
import {
  certificate,
  certificateKey,
  chain,
  chainKey,
  sitesCertificate,
  sitesCertificateKey,
} from '../../support/network/certificate.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { connectTls } from '../../support/proxy/raw-http.ts'
import { nextEvent } from '../../support/wait.ts'

/**
 * The system chooses the worker. With this many connections, one of two workers gets none only once in 65,000
 * times.
 */
const connections = 16

/**
 * Without a server name, with a name that gets the listener's certificate, and with a name that has its own.
 */
const clients = ['', 'localhost', 'shop.example'].flatMap((servername) =>
  (['TLSv1.2', 'TLSv1.3'] as const).map((maxVersion) => ({
    servername,
    maxVersion,
    rejectUnauthorized: false,
  })),
)

describe('TLS sessions of a node @slow', () => {
  let group: NodeGroup
  let node: NodeProcess
  let returning: ConnectionOptions[]

  before(async () => {
    group = await NodeGroup.make()
    node = await NodeProcess.start(group.database, { workers: 2 })
    group.nodes.push(node)
    const site = { cert: sitesCertificate, key: sitesCertificateKey, snis: ['shop.example'] }
    expect((await node.askGateway('POST', '/certificates', site)).status).to.equal(201)
  })
  beforeEach(async () => {
    returning = await Promise.all(clients.map((client) => withSession(node, client)))
  })
  after(() => group?.remove())

  async function expectResumed(at: NodeProcess, isResumed: boolean): Promise<void> {
    for (const client of returning)
      for (let i = 0; i < connections; i++) {
        const socket = await connectTls(at.tlsPort, client)
        const isReused = socket.isSessionReused()
        socket.destroy()
        expect(isReused, `${client.maxVersion} for "${client.servername}"`).to.equal(isResumed)
      }
  }

  it('resumes a session at every worker', () => expectResumed(node, true))

  it('resumes a session after a reload with another certificate', async () => {
    const files = { ssl_cert_path: join(node.dir, 'c.pem'), ssl_key_path: join(node.dir, 'k.pem') }
    await writeFile(files.ssl_cert_path, certificate)
    await writeFile(files.ssl_key_path, certificateKey)
    await node.configure(files)
    node.signal('SIGHUP')
    await node.logged(/"applied":\["ssl_cert_path".*"msg":"reloaded"/)
    await expectResumed(node, true)
  })

  it('resumes a session after its server name got another certificate', async () => {
    const { status } = await node.askGateway('PATCH', '/certificates/shop.example', {
      cert: chain,
      key: chainKey,
    })
    expect(status).to.equal(200)
    await expectResumed(node, true)
  })

  it('needs a full handshake at another node', async () => {
    const other = await NodeProcess.start(group.database)
    group.nodes.push(other)
    await expectResumed(other, false)
  })

  it('needs a full handshake after a restart', async () => {
    node.signal('SIGTERM')
    await node.ended()
    await node.launch()
    await expectResumed(node, false)
  })
})

async function withSession(node: NodeProcess, client: ConnectionOptions): Promise<ConnectionOptions> {
  const socket = connect({ host: '127.0.0.1', port: node.tlsPort, ...client })
  const [session] = await nextEvent(socket, 'session')
  socket.destroy()
  return { ...client, session }
}
