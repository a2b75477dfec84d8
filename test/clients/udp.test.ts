// dig, logger and busy clients reach their services through routes for udp, on a data plane.
import { statSync } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../src/base/json.ts'
import { reservationFields } from '../../src/proxy/outbound/source-ports.ts'
import { CommandLine } from '../support/cli/command-line.ts'
import { UdpPeer } from '../support/network/udp-peer.ts'
import { Exposition } from '../support/node/exposition.ts'
import type { NodeGroup } from '../support/node/node-group.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { Planes } from '../support/node/planes.ts'
import { untilCurrent } from '../support/node/remote-planes.ts'
import { requireProgram } from '../support/programs/program.ts'
import { runProgram } from '../support/programs/run-program.ts'
import { ServerProcess } from '../support/programs/server-process.ts'
import { until } from '../support/wait.ts'

const settings = { stream_listen: '127.0.0.1:0, 127.0.0.1:0 udp' }
const portOf = (node: NodeProcess, name = 'stream_listen_udp') =>
  Number(node.listeners[name]?.split(':').at(-1))

describe('a route for udp on a data plane', () => {
  const resources = new AsyncDisposableStack()
  let group: NodeGroup
  let controlPlane: NodeProcess
  let dataPlane: NodeProcess
  let service: UdpPeer

  before(async () => {
    const planes = resources.adopt(await Planes.make(), (made) => made.remove())
    group = planes.group
    controlPlane = await planes.startControlPlane()
    dataPlane = await planes.startDataPlane([controlPlane], { ...settings, workers: 2 })
    await untilCurrent(controlPlane, 2)
  })
  beforeEach(async () => {
    service = resources.use(await UdpPeer.echo('echo'))
    await write('PUT', '/services/s', { url: `udp://127.0.0.1:${service.port}` })
    await write('DELETE', '/routes/r')
    await write('PUT', '/services/s/routes/r', {
      protocols: ['tcp', 'udp'],
      expression: 'net.src.ip in 127.0.0.0/8',
    })
  })
  after(() => resources.disposeAsync())

  async function write(method: string, path: string, body?: JsonObject): Promise<JsonObject> {
    const { status, text, body: written } = await controlPlane.askGateway(method, path, body)
    expect(status, text).to.be.below(300)
    return written
  }
  const deny = (ip: string) =>
    write('POST', '/routes/r/plugins', { name: 'ip-restriction', config: { deny: [ip] } })
  const openClient = async (from?: string) => resources.use(await UdpPeer.open(from))
  const scrape = async () => (await fetch(`http://${dataPlane.listeners.status_listen}/metrics`)).text()
  const metric = async (name: string) => new Exposition(await scrape()).value(name) as number

  async function reload(node: NodeProcess): Promise<void> {
    const from = node.output.length
    node.signal('SIGHUP')
    await node.logged(/reloaded/, from)
  }

  it('takes dig to dnsmasq over UDP and TCP, through an upstream, also after a reload', async function () {
    const dig = requireProgram(this, 'dig')
    const options = [
      '--keep-in-foreground',
      '--conf-file=/dev/null',
      '--no-resolv',
      '--no-hosts',
      '--pid-file=',
      '--user=',
    ]
    const dnsmasq = await ServerProcess.start(requireProgram(this, 'dnsmasq'), (port) => [
      ...options,
      '--bind-interfaces',
      '--listen-address=127.0.0.1',
      `--port=${port}`,
      '--address=/shop.test/192.0.2.7',
    ])
    resources.defer(() => dnsmasq.stop())
    await write('PUT', '/upstreams/dns', {})
    await write('POST', '/upstreams/dns/targets', { target: `127.0.0.1:${dnsmasq.port}` })
    await write('PUT', '/services/s', { url: 'tcp://dns:53' })
    const ask = (port: number, transport: string) =>
      runProgram(dig, '@127.0.0.1', '-p', `${port}`, '+short', '+tries=1', '+time=20', transport, 'shop.test')
    expect(await ask(portOf(dataPlane), '+notcp')).to.equal('192.0.2.7\n')
    expect(await ask(portOf(dataPlane, 'stream_listen'), '+tcp')).to.equal('192.0.2.7\n')
    await reload(dataPlane)
    expect(await ask(portOf(dataPlane), '+notcp')).to.equal('192.0.2.7\n')
  })

  it('delivers the lines of logger, and logs and counts its session when a reload ends it', async function () {
    const logger = requireProgram(this, 'logger')
    const receiver = await openClient()
    const config = { host: '127.0.0.1', port: receiver.port }
    await write('POST', '/routes/r/plugins', { name: 'udp-log', protocols: ['udp'], config })
    const counting = { status_code_metrics: true }
    await write('POST', '/routes/r/plugins', { name: 'prometheus', protocols: ['udp'], config: counting })
    const log = (line: string) =>
      runProgram(logger, '--udp', '-n', '127.0.0.1', '-P', `${portOf(dataPlane)}`, line)
    await log('disk full')
    const [line = ''] = await service.first(1)
    expect(line).to.match(/^<13>.* disk full$/)
    await reload(dataPlane)
    const [record = ''] = await receiver.first(1)
    expect(JSON.parse(record)).to.nested.include({ 'route.name': 'r', 'session.received': line.length })
    expect(await metric('troop_udp_sessions')).to.equal(0)
    expect(await scrape()).to.match(/^kong_stream_sessions_total\{service="s",route="r",code="200".* 1$/m)
    await log('disk replaced')
    expect((await service.first(2))[1]).to.include('disk replaced')
  })

  it('forwards no datagram of busy clients once a write that denies them or deletes their route has returned', async () => {
    // This ends the sessions of earlier tests.
    await reload(dataPlane)
    for (let round = 0; round < 12; round++) {
      const ip = `127.0.0.${10 + round}`
      await write('PUT', '/services/s/routes/r', { protocols: ['udp'], sources: [{ ip }] })
      const clients = await Promise.all(Array.from({ length: 8 }, () => openClient(ip)))
      const sendAll = (text: string) =>
        Promise.all(clients.map((client) => client.send(text, portOf(dataPlane))))
      for (const client of clients) client.socket.on('message', () => client.send('early', portOf(dataPlane)))
      await sendAll('early')
      await Promise.all(clients.map((client) => client.first(1)))
      if (round % 2 === 0) await write('DELETE', '/routes/r')
      else await deny(ip)
      await sendAll('late')
      await until(async () => (await metric('troop_udp_sessions')) === 0)
      await write('DELETE', '/routes/r')
    }
    expect(service.received.filter((text) => text === 'late')).to.deep.equal([])
  })

  it('explains a datagram without opening a session', async () => {
    const line = resources.adopt(await CommandLine.on(group.database), (made) => made.remove())
    const explain = (port: number, ...flags: string[]) =>
      line.run([
        'explain',
        `udp://gateway.test:${port}`,
        '--exit-code',
        '-c',
        controlPlane.configPath,
        ...flags,
      ])
    await deny('127.0.0.9')
    const results = await Promise.all([
      explain(portOf(dataPlane)),
      explain(portOf(dataPlane), '--from', '127.0.0.9'),
      explain(portOf(dataPlane), '--from', '10.0.0.1'),
      explain(1),
    ])
    expect(results.map(({ code, stdout }) => [code, stdout.split('\n')[0]])).to.deep.equal([
      [0, `r takes it, sent to udp://127.0.0.1:${service.port}`],
      [2, '× The datagram is dropped: IP address not allowed: 127.0.0.9'],
      [2, '× The datagram is dropped: no route for udp matches'],
      [2, '× The datagram is dropped: this node has no udp listener on that port'],
    ])
    expect(service.received).to.deep.equal([])
  })

  for (const signal of ['SIGQUIT', 'SIGKILL'] as const)
    it(`gives no client the source port of a session from before ${signal} and a restart`, async () => {
      // Without reservations, about 13 of the 28,000 ports would be used twice.
      const sessions = 600
      const node = await group.start(settings)
      async function openSessions(): Promise<void> {
        for (let i = 0; i < sessions; i++) await (await openClient()).ask('x', portOf(node))
      }
      await openSessions()
      const savedBytes = () =>
        statSync(join(node.dir, 'work/udp-ports'), { throwIfNoEntry: false })?.size ?? 0
      if (signal === 'SIGKILL') await until(() => savedBytes() > 32 * sessions)
      node.signal(signal)
      await node.ended()
      await node.launch()
      await openSessions()
      expect(new Set(service.senders.map(({ port }) => port)).size).to.equal(2 * sessions)
      node.signal('SIGQUIT')
      await node.ended()
    })

  it('edits the deny list of a route that takes only UDP', async () => {
    await write('PATCH', '/routes/r', { protocols: ['udp'] })
    const { id } = await deny('127.0.0.8')
    await write('PATCH', `/plugins/${id}`, { config: { deny: ['127.0.0.8', '127.0.0.9'] } })
    const changed = await controlPlane.askGateway('PATCH', `/plugins/${id}`, { protocols: ['http'] })
    expect(changed.text).to.include("must match the associated route's protocols")
  })

  it('reports a service without free source ports, and serves it once its timeouts are lower', async () => {
    const node = await group.start(settings)
    await write('PATCH', '/services/s', { read_timeout: 3_600_000 })
    await (await openClient()).ask('x', portOf(node))
    node.signal('SIGQUIT')
    await node.ended()
    // Opening a session on each of the system's ports would take too long, so the saved one is copied.
    const path = join(node.dir, 'work/udp-ports')
    const [time = 0, , ...reservation] = new Float64Array(new Uint8Array(await readFile(path)).buffer)
    const all = Array.from({ length: 2 ** 16 }, (_, port) => [port * reservationFields.count, ...reservation])
    await writeFile(path, Float64Array.from([time, ...all.flat()]))
    await node.launch()

    const client = await openClient()
    await client.send('x', portOf(node))
    await node.logged(/reserved all source ports/)
    const { text } = await node.askGateway('GET', '/cluster/problems')
    expect(text).to.match(/"name":"s".*new UDP clients were dropped/)
    await write('PATCH', '/services/s', { read_timeout: 1000, write_timeout: 1000 })
    await until(async () => {
      await client.send('x', portOf(node))
      return client.received.length > 0
    })
    node.signal('SIGQUIT')
    await node.ended()
  })

  it("starts without a port that is taken only with Kong's variables", async () => {
    const taken = `127.0.0.1:${portOf(dataPlane)} udp`
    const failure = await group.start({ stream_listen: taken }).catch(({ message }) => message)
    expect(failure).to.include(`stream_listen: ${taken} is in use`)
    const env = { KONG_STREAM_LISTEN: `${taken} reuseport, 192.0.2.1:53 udp, 127.0.0.1:0 udp` }
    const node = await group.start({ kong_env: true, admin_ssl_listen: 'off' }, { env })
    await node.logged(/is in use.*not an address of this machine.*a UDP port is not opened/)
    const client = await openClient()
    expect(await client.ask('x', portOf(node))).to.equal('echo x')
    // Its open session does not delay the stop.
    node.signal('SIGQUIT')
    expect(await node.ended()).to.equal(0)
  })
})
