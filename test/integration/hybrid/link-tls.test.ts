// Tests both ends of a link (the connection from a data plane to a control plane) on real sockets, with
// realistic settings and files. openssl creates the CA certificates.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer as createHttpServer } from 'node:http'
import { createServer as createHttpsServer, get } from 'node:https'
import { type AddressInfo, connect, createServer, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Duplex } from 'node:stream'
import { connect as connectTls, createServer as createTlsServer } from 'node:tls'
import { expect } from 'chai'
import { CleanupStack } from '../../../src/base/cleanup-stack.ts'
import { systemClock } from '../../../src/base/clock.ts'
import { describeError } from '../../../src/base/errors.ts'
import type { Address } from '../../../src/base/net/address.ts'
import { createPskServer } from '../../../src/cluster/transport/tls.ts'
import { handshakesMax, LinkServer } from '../../../src/hybrid/tls/link-server.ts'
import { LinkCertificates } from '../../../src/node/host/link-certificates.ts'
import { createUplink } from '../../../src/node/host/uplink-options.ts'
import { loadConfig } from '../../../src/settings/config.ts'
import { captureLines } from '../../../src/testing/captured-lines.ts'
import { seededRandom } from '../../simulation/chance.ts'
import { ForwardProxy } from '../../support/network/forward-proxy.ts'
import { freePort } from '../../support/network/free-port.ts'
import { type Issued, isAuthority, OpensslIssuer } from '../../support/network/issuing.ts'
import { TwoAddressHost, twoAddressHostName } from '../../support/network/two-address-host.ts'
import { sharedPair } from '../../support/node/planes.ts'
import { requireProgram } from '../../support/programs/program.ts'
import { eventually, nextEvent } from '../../support/wait.ts'

const dayMs = 86_400_000
const host = '127.0.0.1'
type Files = { cert: string; key: string; ca?: string }
const shared = (validTo?: number): Files => {
  const { certificate: cert, key } = sharedPair(validTo)
  return { cert, key }
}

describe('TLS between a data plane and its control plane', () => {
  let resources: CleanupStack
  let dir: string
  let lines: string[]
  let aheadMs: number
  const clock = Object.assign(Object.create(systemClock), {
    now: () => Date.now() + aheadMs,
    // The tests call `refresh`, and a file is completely written when they do.
    sleep: (ms: number, signal: AbortSignal) => systemClock.sleep(ms > 100 ? 1e6 : 0, signal),
  })
  const logger = captureLines((line) => lines.push(JSON.stringify(line)))

  beforeEach(async () => {
    resources = new CleanupStack()
    dir = await mkdtemp(join(tmpdir(), 'troop-link-'))
    resources.defer('dir', () => rm(dir, { recursive: true }))
    lines = []
    aheadMs = 0
  })
  afterEach(() => resources.release())

  let count = 0
  async function end(role: string, files: Files, settings: Record<string, string>) {
    const path = join(dir, String(++count))
    const write = (next: Partial<Files>) =>
      Promise.all(Object.entries(next).map(([part, text]) => writeFile(`${path}.${part}`, text)))
    await write({ cert: files.cert, key: files.key, ...(files.ca && { ca: files.ca }) })
    const env = {
      TROOP_ROLE: role,
      TROOP_CLUSTER_CERT: `${path}.cert`,
      TROOP_CLUSTER_CERT_KEY: `${path}.key`,
      TROOP_CLUSTER_CONTROL_PLANE: 'hub.test:8005',
      ...(files.ca && { TROOP_CLUSTER_CA_CERT: `${path}.ca`, TROOP_CLUSTER_MTLS: 'pki' }),
      ...settings,
    }
    let { config } = await loadConfig({ env })
    const certificates = await LinkCertificates.read({ config: () => config, clock, logger })
    resources.use('certificates', certificates)
    const change = async (next: Partial<Files>, nextSettings = {}) => {
      await write(next)
      config = (await loadConfig({ env: { ...env, ...nextSettings } })).config
      await certificates.refresh()
    }
    return { config, certificates, change, relinks: 0 }
  }

  async function controlPlane(files: Files, settings = {}) {
    const own = await end('control_plane', files, settings)
    const server = new LinkServer({ listen: { host, port: 0 }, trust: own.certificates.trust, clock, logger })
    own.certificates.start({ enforce: (trust) => server.enforce(trust), relink: () => own.relinks++ })
    const streams: Duplex[] = []
    const onStream = (stream: Duplex, from: string) => {
      server.markAuthenticated(from)
      stream.write('first frame')
      streams.push(stream.resume())
    }
    const address = await resources.use('server', server).listen({ onStream })
    resources.defer('streams', () => streams.map((stream) => stream.destroy()))
    return Object.assign(own, { address, streams })
  }

  async function dataPlane(files: Files, settings = {}) {
    const own = await end('data_plane', files, settings)
    const { dialer } = createUplink(own.config, own.certificates.trust, {
      clock,
      logger,
      random: seededRandom(1),
    })
    own.certificates.start({ enforce: (trust) => dialer.enforce(trust), relink: () => own.relinks++ })
    /** Resolves once the control plane's first bytes have arrived. */
    const dial = (address: Address) =>
      new Promise<Duplex>((resolve, onFailed) => {
        const onOpened = (stream: Duplex) =>
          stream.once('data', (bytes) => (`${bytes}` === 'first frame' ? resolve(stream) : onFailed(bytes)))
        dialer.connect(address, { onOpened, onFailed })
      })
    const failure = (address: Address) => dial(address).then(() => 'the link has opened', describeError)
    return Object.assign(own, { dial, failure, dialer })
  }

  async function listening(server: Server): Promise<Address> {
    await nextEvent(server.listen(0, host), 'listening')
    resources.defer('other server', () => server.close())
    return { host, port: (server.address() as AddressInfo).port }
  }

  const closed = (stream: Duplex) => eventually(() => expect(stream.destroyed).to.equal(true))

  describe('with a shared certificate', () => {
    it('reaches the second address of a name after a dial to the first one has timed out', async () => {
      const files = shared()
      const twins = resources.use(
        'twins',
        await TwoAddressHost.start((await controlPlane(files)).address.port),
      )
      const { dial, dialer } = await dataPlane(files)
      const address = { host: twoAddressHostName, port: twins.port }
      const first = dialer.connect(address, { onOpened() {}, onFailed() {} })
      await twins.hung
      first.abort()
      const stream = await Promise.race([dial(address), twins.hungAgain])
      expect(stream).to.have.property('remoteAddress', host)
    })

    it('accepts files with a BOM, CRLF, indentation and comments', async () => {
      const files = shared()
      const saved = (text: string) => `\ufeff${text.replaceAll('\n', '\r\n')}\r\n\r\n`
      const hub = await controlPlane({ cert: saved(files.cert), key: saved(files.key) })
      const indented = `# the link\n${files.cert.replaceAll('\n', '\n  ')}`
      await (await dataPlane({ ...files, cert: indented })).dial(hub.address)
    })

    it('reports a certificate that differs or has expired, on the node where it can be fixed', async () => {
      const [ours, theirs, expired] = [shared(), shared(), shared(Date.now() - dayMs)]
      const hub = await controlPlane({ ...ours, cert: ours.cert + expired.cert })
      const failureOf = async (files: Files) => (await dataPlane(files)).failure(hub.address)
      expect(await failureOf(theirs)).to.match(
        /is not trusted: the certificate .* not listed in cluster_cert/,
      )
      expect(await failureOf({ ...theirs, cert: theirs.cert + ours.cert })).to.match(
        /rejected this node: the certificate .* not listed in cluster_cert/,
      )
      expect(await failureOf({ ...expired, cert: expired.cert + ours.cert })).to.match(
        /rejected this node: .* expired at 20/,
      )
      expect(hub.streams).to.have.lengthOf(0)
      expect(lines.join()).to.match(/link refused.*not listed in cluster_cert/)
    })

    it('keeps a link through a rotation in three steps, and then closes those of the old certificate @slow', async () => {
      const [old, next] = [shared(), shared()]
      const [hub, edge, stolen] = [await controlPlane(old), await dataPlane(old), await dataPlane(old)]
      const first = await edge.dial(hub.address)
      for (const one of [hub, edge, stolen]) await one.change({ cert: old.cert + next.cert })
      const thief = await stolen.dial(hub.address)
      await hub.change({ key: next.key })
      await edge.dial(hub.address)
      await edge.change({ key: next.key })
      const last = await edge.dial(hub.address)
      expect([hub.relinks, edge.relinks, first.destroyed]).to.deep.equal([1, 1, false])
      await hub.change({ cert: next.cert })
      await Promise.all([closed(first), closed(thief)])
      await edge.change({ cert: next.cert })
      expect([last.destroyed, hub.streams.at(-1)?.destroyed]).to.deep.equal([false, false])
      expect(await stolen.failure(hub.address)).to.include('rejected this node')
    })

    it('warns 30 days before the expiry, and closes the link when the certificate expires', async () => {
      const files = shared(Date.now() + 31 * dayMs)
      const hub = await controlPlane(files)
      const link = await (await dataPlane(files)).dial(hub.address)
      expect(hub.certificates.problems).to.deep.equal([])
      aheadMs = 2 * dayMs
      expect(hub.certificates.problems[0]?.reason).to.include('the certificate expires at')
      aheadMs = 32 * dayMs
      await hub.certificates.refresh()
      await closed(link)
    })

    it('keeps the previous files while the new ones are empty, truncated or mismatched, and logs that', async () => {
      const files = shared()
      const [hub, edge] = [await controlPlane(files), await dataPlane(files)]
      const link = await edge.dial(hub.address)
      for (const [cert, reason] of [
        ['', 'contains no PEM certificate'],
        [files.cert + shared().cert.slice(0, 200), 'contains a damaged certificate'],
        [shared().cert, 'is not the key of the certificate'],
      ] as const) {
        await hub.change({ cert })
        expect(hub.certificates.problems[0]?.reason).to.include(reason)
        await edge.dial(hub.address)
      }
      await hub.change({ cert: files.cert })
      expect([hub.certificates.problems, link.destroyed]).to.deep.equal([[], false])
    })

    it('distinguishes a wrong port from a Kong node, and tells a connecting Kong that it is not supported', async () => {
      const files = shared()
      const edge = await dataPlane(files)
      const failureAt = async (server: Server) => edge.failure(await listening(server))
      expect(await edge.failure({ host, port: await freePort() })).to.include('is not listening')
      expect(await failureAt(createHttpServer())).to.include('does not use TLS')
      expect(await failureAt(createPskServer(() => [], { onTrusted() {}, onRefused() {} }))).to.include(
        'such as cluster_listen',
      )
      for (const ALPNProtocols of [['http/1.1'], []])
        expect(await failureAt(createHttpsServer({ ...files, ALPNProtocols }))).to.include('it is Kong')
      const { address, streams } = await controlPlane(files)
      const request = get({
        ...address,
        ...files,
        path: '/v1/outlet',
        rejectUnauthorized: false,
        agent: false,
      })
      const [response] = await nextEvent(request, 'response')
      expect(response.resume().statusMessage).to.include('only accepts Troop data planes')
      await eventually(() => expect(lines.join()).to.include('Kong data planes cannot connect to Troop'))
      expect(streams).to.have.lengthOf(0)
    })

    it("does not log health checks, and reports a load balancer's PROXY protocol at both ends", async () => {
      const files = shared()
      const { address } = await controlPlane(files)
      for (const check of [connect(address), connectTls({ ...address, rejectUnauthorized: false })])
        await nextEvent(check.resume().end(), 'close')
      const balancer = createServer((client) => {
        const server = connect(address).on('error', () => client.destroy())
        server.write('PROXY TCP4 192.0.2.1 192.0.2.2 40000 8005\r\n')
        client
          .on('error', () => {})
          .pipe(server)
          .pipe(client)
      })
      const edge = await dataPlane(files)
      const { hint } = await edge.dial(await listening(balancer)).catch((error) => error)
      expect(hint).to.include('must not send the PROXY protocol')
      expect(lines).to.have.lengthOf(1)
      expect(lines[0]).to.match(/127\.0\.0\.1:\d+.*must not send the PROXY protocol/)
    })

    it('admits a data plane while silent connections occupy all handshake slots @slow', async () => {
      const files = shared()
      const [{ address }, edge] = [await controlPlane(files), await dataPlane(files)]
      const silent = Array.from({ length: handshakesMax }, () => connect(address).on('error', () => {}))
      await Promise.all(silent.map((socket) => nextEvent(socket, 'connect')))
      await edge.dial(address)
      await eventually(() => expect(silent.filter(({ destroyed }) => destroyed)).to.have.lengthOf(1))
      expect(lines.join()).to.include(`${handshakesMax} handshakes are in progress`)
    })

    it("sends the server name without the host's trailing dot", async () => {
      const files = shared()
      const names: string[] = []
      const server = createTlsServer({
        ...files,
        SNICallback: (name, done) => names.push(name) && done(null),
      })
      const edge = await dataPlane(files)
      const { dialer } = createUplink(
        { ...edge.config, cluster_server_name: 'hub.test.' },
        edge.certificates.trust,
        { clock, logger, random: seededRandom(1) },
      )
      const address = await listening(server)
      await new Promise((onFailed) => dialer.connect(address, { onOpened() {}, onFailed }))
      expect(names).to.deep.equal(['hub.test'])
    })

    it('dials through the outgoing proxy, and reports if the proxy rejects the tunnel', async () => {
      const files = shared()
      const proxy = resources.use('proxy', await new ForwardProxy().start())
      const address = { host: 'hub.test', port: (await controlPlane(files)).address.port }
      const edge = await dataPlane(files, { TROOP_CLUSTER_USE_PROXY: 'on', TROOP_OUTGOING_PROXY: proxy.url })
      await edge.dial(address)
      expect(proxy.lines).to.deep.equal([`CONNECT hub.test:${address.port}`])
      proxy.onConnect = (_, socket) => void socket.end('HTTP/1.1 407 Login\r\n\r\n')
      expect(await edge.failure(address)).to.include('with status 407')
    })
  })

  describe('with a CA', () => {
    const named = { TROOP_CLUSTER_SERVER_NAME: 'hub.test' }
    let issuing: OpensslIssuer
    let root: Issued
    let hubs: Files
    // OpenSSL distinguishes CAs of the same name only by the identifiers of their keys.
    const authority = (name: string, by?: Issued) =>
      issuing.issue(`/CN=${name}`, {
        ...(by && { by }),
        extensions: [isAuthority, 'subjectKeyIdentifier=hash'],
      })
    const leaf = (name: string, by = root, extensions: string[] = []): Files => ({
      ...issuing.issue(`/CN=${name}`, {
        by,
        extensions: [`subjectAltName=DNS:${name}`, 'authorityKeyIdentifier=keyid', ...extensions],
      }),
      ca: root.cert,
    })

    before(function () {
      requireProgram(this, 'openssl')
      issuing = new OpensslIssuer()
      root = authority('Shop')
      hubs = leaf('hub.test')
    })
    after(() => issuing.stop())

    it('admits only clients that the CA has signed, and only a control plane with the dialled name', async () => {
      const hub = await controlPlane(hubs)
      const failureOf = async (files: Files, settings = named) =>
        (await dataPlane(files, settings)).failure(hub.address)
      const middle = authority('Edges', root)
      await (await dataPlane(leaf('edge', middle), named)).dial(hub.address)
      expect(await failureOf(leaf('edge'), {} as never)).to.include('does not match cluster_server_name')
      expect(await failureOf(leaf('edge', authority('Shop')))).to.match(/rejected .* not signed by/)
      expect(await failureOf(leaf('edge', root, ['extendedKeyUsage=serverAuth']))).to.include(
        'extended key usage',
      )
      const byLeaf = leaf(
        'edge',
        issuing.issue('/CN=other', { by: root, extensions: ['subjectKeyIdentifier=hash'] }),
      )
      expect(await failureOf(byLeaf)).to.include('rejected this node')
      const { ca: _, ...withoutAuthority } = leaf('edge')
      expect(await failureOf(withoutAuthority, { ...named, TROOP_CLUSTER_MTLS: 'pki' } as never)).to.match(
        /is not trusted: .* not signed by/,
      )
    })

    it('verifies an IP address in cluster_server_name instead of the dialled address @slow', async () => {
      const certified = async (ip: string) => {
        const issued = issuing.issue('/CN=hub', { by: root, extensions: [`subjectAltName=IP:${ip}`] })
        return (await controlPlane({ ...issued, ca: root.cert })).address
      }
      const edge = await dataPlane(leaf('edge'), { TROOP_CLUSTER_SERVER_NAME: '192.0.2.1' })
      await edge.dial(await certified('192.0.2.1'))
      expect(await edge.failure(await certified(host))).to.include('does not match cluster_server_name')
    })

    it('works with two CAs that have signed each other @slow', async () => {
      const other = authority('Other')
      const crossed = (name: string, own: Issued, by: Issued) =>
        issuing.authority(name, { by, flags: ['-key', `${own.path}.key`] }).cert
      const ca = crossed('Shop', root, other) + crossed('Other', other, root) + other.cert
      const hub = await controlPlane({ ...hubs, ca })
      await (await dataPlane({ ...leaf('edge'), ca }, named)).dial(hub.address)
    })

    it('does not mistake a certificate for the shared one because it embeds that certificate', async () => {
      const files = shared()
      const quote = `1.2.3.4=DER:${Buffer.from(`\n${files.cert}`).toString('hex')}`
      const forged = issuing.issue('/CN=localhost', { extensions: [quote] })
      const edge = await dataPlane({ key: forged.key, cert: forged.cert + files.cert })
      expect(await edge.failure((await controlPlane(files)).address)).to.include('rejected this node')
    })

    it('closes the link of a name that is no longer allowed, even if it was the last allowed name @slow', async () => {
      const names = (list: string) => ({
        TROOP_CLUSTER_MTLS: 'pki_check_cn',
        TROOP_CLUSTER_ALLOWED_COMMON_NAMES: list,
      })
      const hub = await controlPlane(hubs, names('one, Two'))
      const [one, two] = [await dataPlane(leaf('one'), named), await dataPlane(leaf('two'), named)]
      const links = [await one.dial(hub.address), await two.dial(hub.address)] as const
      await hub.change({}, names('two'))
      await closed(links[0])
      expect(await one.failure(hub.address)).to.include('not in cluster_allowed_common_names')
      expect(links[1].destroyed).to.equal(false)
      await hub.change({}, names(''))
      await closed(links[1])
    })

    it('closes the links of a replaced CA, although the new CA has the same name @slow', async () => {
      const next = authority('Shop')
      const hub = await controlPlane({ ...hubs, ca: root.cert + next.cert })
      const [old, fresh] = [await dataPlane(leaf('old'), named), await dataPlane(leaf('new', next), named)]
      const links = [await old.dial(hub.address), await fresh.dial(hub.address)] as const
      await hub.change({ ca: next.cert })
      await closed(links[0])
      expect(await old.failure(hub.address)).to.include('not signed by')
      expect(links[1].destroyed).to.equal(false)
      await fresh.change({ ca: next.cert })
      await closed(links[1])
    })
  })
})
