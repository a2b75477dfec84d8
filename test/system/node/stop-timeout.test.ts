// A node that stops under a supervisor, while connections and jobs stay open.
import { execFileSync } from 'node:child_process'
import { open, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { expect } from 'chai'
import pg from 'pg'
import { WebSocket } from 'ws'
import type { ControlClient } from '../../../src/node/control/control.ts'
import { NodeClient } from '../../../src/node/host/node-client.ts'
import { deafServer } from '../../support/network/deaf-server.ts'
import { freeAddress } from '../../support/network/free-port.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { LastingConnections } from '../../support/node/lasting-connections.ts'
import { NodeProcess, patientPostgres, send } from '../../support/node/node-process.ts'
import { Planes } from '../../support/node/planes.ts'
import { eventually, nextEvent, until } from '../../support/wait.ts'

const anyPort = '127.0.0.1:0'
const supervised = {
  stop_on_sigterm: 'quit',
  stop_timeout: '1s',
  status_listen: anyPort,
  stream_listen: anyPort,
}

describe('a node with a stop timeout @slow', () => {
  let releases: AsyncDisposableStack
  let planes: Planes
  let writer: NodeProcess
  let connections: LastingConnections
  let writes = 0

  beforeEach(async () => {
    releases = new AsyncDisposableStack()
    planes = releases.adopt(await Planes.make(), (one) => one.remove())
    writer = await planes.startControlPlane({ cluster: { ack_timeout: '3s' } })
    connections = releases.adopt(await new LastingConnections().start(writer), (one) => one.stop())
  })
  afterEach(() => releases.disposeAsync())

  const kinds = {
    'a regular node': (settings: object) => planes.group.start({ ...supervised, ...settings }),
    'a data plane': (settings: object) => planes.startDataPlane([writer], { ...supervised, ...settings }),
  }

  async function write(): Promise<{ applied: string | null; lagging: string | null }> {
    const { headers } = await writer.askGateway('POST', '/consumers', { username: `user-${writes++}` })
    return { applied: headers.get('x-troop-applied'), lagging: headers.get('x-troop-lagging') }
  }

  async function expectLeft(node: NodeProcess): Promise<void> {
    expect(await node.ended(), node.output).to.equal(0)
    expect(await write(), node.output).to.deep.equal({ applied: '1/1', lagging: null })
  }

  async function onWriter<T>(send: (control: ControlClient) => Promise<T>): Promise<T> {
    return ((await NodeClient.find(join(writer.dir, 'work'))) as NodeClient).withConnection(send)
  }

  /** Returns the node's name. */
  async function untilRowIsLeaving(): Promise<string> {
    const read = () => planes.group.database.query(`select name from nodes where status = 'leaving'`)
    await until(async () => (await read()).length > 0)
    return String((await read())[0]?.name)
  }

  async function statuses(): Promise<string[]> {
    const { members } = await onWriter((control) => control.positions())
    return members.map(({ status }) => status).sort()
  }

  const untilLeaving = () => eventually(async () => expect(await statuses()).to.eql(['alive', 'leaving']))

  for (const [kind, start] of Object.entries(kinds)) {
    it(`leaves the cluster with every kind of connection open, as ${kind}`, async () => {
      const node = await start({})
      await connections.openAll(node)
      node.signal('SIGTERM')
      await expectLeft(node)
      expect(node.output).to.include('stop_timeout has passed')
    })

    it(`gets each revocation up to its last request, and is counted while it has a WebSocket, as ${kind}`, async () => {
      await writer.askGateway('POST', '/consumers', { username: 'alice' })
      await writer.askGateway('POST', '/routes/http/plugins', { name: 'key-auth' })
      await writer.askGateway('POST', '/consumers/alice/key-auth', { key: 'lasting' })
      const node = await start({ stop_timeout: '3s', proxy: { drain_delay: '2s' } })
      const socket = await connections.openWebSocket(node, '?apikey=lasting')
      const statusWith = (key: string) =>
        node.call('/lasting/short', { headers: { apikey: key } }).then(
          ({ status }) => status,
          () => 'closed',
        )
      const seen = new Set<string>()
      for (let round = 0, isCounted = true; isCounted; round++) {
        const key = `key-${round}`
        const { body } = await writer.askGateway('POST', '/consumers/alice/key-auth', { key })
        const before = await statusWith(key)
        const { headers } = await writer.askGateway('DELETE', `/consumers/alice/key-auth/${body.id}`)
        expect(headers.get('x-troop-applied')).to.match(/^\d\/\d$/)
        const isNamed = headers.has('x-troop-lagging')
        isCounted = headers.get('x-troop-applied') !== '1/1'
        if (!isNamed) seen.add(`${before} then ${await statusWith(key)}`)
        if (round === 0) node.signal('SIGTERM')
      }
      expect(socket.readyState).to.not.equal(WebSocket.OPEN)
      seen.delete('200 then closed')
      expect([...seen]).to.deep.equal(['200 then 401', 'closed then closed'])
      await expectLeft(node)
    })

    it(`closes its connections if it is removed by force while it drains, as ${kind}`, async () => {
      const node = await start({ stop_timeout: '0ms' })
      const closed = nextEvent(await connections.openWebSocket(node), 'close')
      node.signal('SIGTERM')
      const name = await untilRowIsLeaving()
      await onWriter((control) => control.forceLeave({ name, prune: false }))
      await closed
      await expectLeft(node)
    })
  }

  it('drains after SIGTERM by default, for a minute beyond the delay', async () => {
    const node = await planes.group.start({
      stop_on_sigterm: undefined as never,
      proxy: { drain_delay: '1ms' },
    })
    const socket = await connections.openWebSocket(node)
    node.signal('SIGTERM')
    await node.logged(/stopping/)
    expect(node.output).to.match(/"how":"quit","timeoutMs":60001/)
    await untilRowIsLeaving()
    expect(socket.readyState).to.equal(WebSocket.OPEN)
    socket.close()
    await expectLeft(node)
  })

  it('leaves as a data plane whose control plane was away when the drain began', async () => {
    const node = await kinds['a data plane']({ stop_timeout: '0ms' })
    const socket = await connections.openWebSocket(node)
    await node.logged(/local copy is complete/)
    writer.signal('SIGTERM')
    await writer.ended()
    node.signal('SIGTERM')
    await node.logged(/no leave is announced/)
    const from = node.output.length
    await writer.launch()
    await node.logged(/the datastore answers/, from)
    socket.close()
    await expectLeft(node)
  })

  it('closes its proxy before it leaves after a failed startup', async () => {
    const { database } = planes.group
    const holder = releases.adopt(new pg.Client(database), (one) => one.end())
    await holder.connect()
    // The node waits for lock 1 when it registers, and for lock 2 when it leaves.
    await holder.query(`select pg_advisory_lock(133, 1), pg_advisory_lock(133, 2);
      create function hold() returns trigger language plpgsql
        as 'begin perform pg_advisory_xact_lock(133, tg_argv[0]::int); return new; end';
      create trigger hold_join before insert on nodes for each row execute function hold(1);
      create trigger hold_leave before update on nodes for each row when (new.status = 'left')
        execute function hold(2)`)
    async function whileHeld(lock: number, act: () => Promise<unknown>): Promise<void> {
      const waiting = `select from pg_locks where classid = 133 and objid = ${lock} and not granted`
      await until(async () => (await holder.query(waiting)).rowCount === 1)
      await act()
      await holder.query(`select pg_advisory_unlock(133, ${lock})`)
    }
    const settings = { proxy_listen: await freeAddress(), admin_listen: await freeAddress() }
    const node = releases.adopt(await NodeProcess.prepare(database, settings), (one) => one.remove())
    const launched = node.launch().catch(() => 'failed')
    const rival = releases.adopt(createServer(), (one) => void one.close())
    const adminPort = Number(settings.admin_listen.split(':')[1])
    await whileHeld(1, () => nextEvent(rival.listen(adminPort, '127.0.0.1'), 'listening'))
    await whileHeld(2, async () => {
      const response = send('GET', `http://${settings.proxy_listen}/lasting/short`)
      expect(
        await response.then(
          ({ status }) => status,
          () => 'closed',
        ),
      ).to.equal('closed')
    })
    expect(await launched).to.equal('failed')
  })

  it('cuts a longer drain delay short, and does not wait for a log receiver that hangs', async () => {
    const receiver = releases.adopt(await deafServer(), (one) => one.stop())
    const config = { http_endpoint: `http://127.0.0.1:${receiver.port}` }
    await writer.askGateway('POST', '/plugins', { name: 'http-log', config })
    const node = await kinds['a regular node']({ proxy: { drain_delay: '1h' } })
    await node.call('/lasting/short')
    await connections.openAll(node)
    node.signal('SIGTERM')
    await expectLeft(node)
  })

  it('leaves although a worker blocks in a system call', async () => {
    const [plugin, pipe] = [join(planes.dir, 'reader.mjs'), join(planes.dir, 'pipe')]
    execFileSync('mkfifo', [pipe])
    await writeFile(
      plugin,
      `import { readFileSync } from 'node:fs'
      import { definePlugin } from 'troop'
      export const plugin = definePlugin({ name: 'reader', phases: { access: () => void readFileSync('${pipe}') } })`,
    )
    const node = await kinds['a regular node']({ custom_plugins: [plugin] })
    await node.askGateway('POST', '/plugins', { name: 'reader' })
    const response = node.call('/lasting/short').catch(() => 'closed')
    // This resolves once the worker has opened the other end.
    const writeEnd = releases.use(await open(pipe, 'w'))
    node.signal('SIGTERM')
    await eventually(async () => expect(await write()).to.eql({ applied: '1/1', lagging: null }))
    await writeEnd.close()
    expect(await response).to.equal('closed')
    await expectLeft(node)
  })

  it('ends a running job, and starts none of the waiting ones', async () => {
    const node = await kinds['a regular node']({ stop_timeout: '0ms' })
    const holder = releases.adopt(new pg.Client(planes.group.database), (one) => one.end())
    await holder.connect()
    await holder.query('begin; lock table gateway_services in exclusive mode')
    const applies = ['first', 'second'].map((name) => {
      const file = { _format_version: '3.0', services: [{ name, host: name }] }
      const text = `${JSON.stringify(file)}\n# ${'A file of this size needs a job. '.repeat(2000)}`
      return node.askGateway('POST', '/config/apply', { files: [{ name: 'kong.yml', text }] }).catch(() => {})
    })
    await until(
      async () =>
        (
          await holder.query('select from pg_locks where not granted and relation = $1::regclass', [
            'gateway_services',
          ])
        ).rowCount === 1,
    )
    node.signal('SIGTERM')
    expect(await node.ended()).to.equal(0)
    await Promise.all(applies)
    await holder.query('rollback')
    expect((await writer.askGateway('GET', '/services')).text).to.not.match(/first|second/)
    await expectLeft(node)
  })

  it('leaves as a control plane whose data plane hangs', async () => {
    const node = await planes.startControlPlane({ ...supervised, stream_listen: 'off' })
    const dataPlane = await planes.startDataPlane([node])
    dataPlane.signal('SIGSTOP')
    await connections.openAdminConnections(node)
    node.signal('SIGTERM')
    expect(await node.ended()).to.equal(0)
    expect((await write()).applied, node.output).to.equal('1/2')
  })

  it('exits in time if Postgres stops responding while it drains, and a peer records that it has left', async () => {
    const { host, port, user, password, database } = planes.group.database
    const link = releases.adopt(await TcpProxy.to(host, port), (one) => one.stop())
    const postgres = { host, port: link.port, user, password, database, ...patientPostgres }
    const node = await kinds['a regular node']({ stop_timeout: '3s', postgres })
    await connections.openWebSocket(node)
    node.signal('SIGTERM')
    await untilLeaving()
    link.isolate()
    expect(await node.ended()).to.equal(0)
    expect(node.output).to.include('did not stop in time')
    await eventually(() => expectLeft(node))
  })

  it('is listed and named, not shown as left, if it is killed while it drains', async () => {
    const node = await kinds['a regular node']({ stop_timeout: '0ms' })
    await connections.openWebSocket(node)
    node.signal('SIGTERM')
    const { database } = planes.group
    await untilRowIsLeaving()
    const from = writer.output.length
    node.signal('SIGKILL')
    await writer.logged(/member left/, from)
    expect(await statuses()).to.deep.equal(['alive', 'leaving'])
    expect((await write()).applied).to.equal('1/2')
    await database.query(`update nodes set last_seen = now() - interval '1 minute' where status = 'leaving'`)
    expect(await statuses()).to.deep.equal(['alive', 'failed'])
  })
})
