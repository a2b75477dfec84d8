// Two real nodes on a primary whose synchronous standby is unreachable.
import { expect } from 'chai'
import { NodeProcess, patientCluster } from '../support/node/node-process.ts'
import { untilAllNodesCounted } from '../support/node/recovery.ts'
import { DebianPostgres, requirePostgres } from '../support/programs/debian-postgres.ts'
import { eventually, until } from '../support/wait.ts'

const unused = { host: '', port: 0, user: '', password: '', database: '' }
const waiting = `from pg_stat_activity where wait_event = 'SyncRep'`

describe('nodes on a primary with a synchronous standby', () => {
  let primary: DebianPostgres
  let standby: DebianPostgres
  let node: NodeProcess
  let other: NodeProcess
  let position: number

  const file = {
    files: [
      {
        name: 'kong.yml',
        text: '_format_version: "3.0"\nconsumers: [{ username: bob }]\n_info: { select_tags: [file] }',
      },
    ],
  }

  const guard = { name: 'ip-restriction', config: { deny: ['192.0.2.1'] } }

  before(async function () {
    primary = await DebianPostgres.primary(requirePostgres(this))
    standby = await primary.makeStandby()
    await primary.query(`alter system set synchronous_standby_names = '*'`)
    // With this setting, only a session that asks for warnings gets them.
    await primary.query(`alter system set client_min_messages = 'error'`)
    await primary.query('select pg_reload_conf()')
    const url = `postgres://troop:secret@127.0.0.1:${primary.port}/postgres`
    const start = () => NodeProcess.start(unused, { postgres: { url }, cluster: patientCluster })
    node = await start()
    other = await start()
    await untilAllNodesCounted([node, other])
    await node.askGateway('POST', '/consumers', { username: 'ann' })
    await node.askGateway('POST', '/consumers/ann/key-auth', { key: 'lost-key' })
    await node.askGateway('POST', '/routes', { paths: ['/'] })
    await node.askGateway('POST', '/plugins', { name: 'key-auth' })
    await node.askGateway('POST', '/plugins', { name: 'request-termination', config: { status_code: 200 } })
    for (const one of [node, other]) expect((await one.call('/?apikey=lost-key')).status).to.equal(200)
  })
  after(async () => {
    await primary?.query(`alter system set synchronous_standby_names = ''`)
    await primary?.query('select pg_reload_conf()')
    await Promise.all([node?.remove(), other?.remove()])
    await Promise.all([primary?.remove(), standby?.remove()])
  })

  /** Cancels the waits for the standby until `request` has its response, as an operator might. */
  async function withCancelledWait<T>(request: Promise<T>): Promise<T> {
    let isOver = false
    const response = request.finally(() => {
      isOver = true
    })
    await until(async () => {
      await primary.query(`select pg_cancel_backend(pid) ${waiting}`)
      return isOver
    })
    return response
  }

  it('log other Postgres warnings, and respond normally', async () => {
    await primary.query(`
      create function grumble() returns trigger language plpgsql as $$ begin raise warning 'grumble'; return null; end $$;
      create constraint trigger grumble after insert on gateway_services deferrable initially deferred
        for each row execute function grumble()`)
    const { status, headers } = await node.askGateway('POST', '/services', {
      name: 'shop',
      host: 'shop.test',
    })
    expect(status).to.equal(201)
    position = Number(headers.get('x-troop-position'))
    await node.logged(/grumble.*Postgres warns during a write/)
  })

  it('respond with 503 if Postgres stops waiting for the standby, and still propagate the change', async () => {
    await standby.stop()
    const { status, text } = await withCancelledWait(
      node.askGateway('DELETE', '/consumers/ann/key-auth/lost-key'),
    )
    expect(status, text).to.equal(503)
    expect(text).to.include('synchronous standby')
    await node.logged(/synchronous replication.*Postgres warns during a write/)
    for (const one of [node, other])
      await eventually(async () => expect((await one.call('/?apikey=lost-key')).status).to.equal(401))
    expect(node.output).not.to.include('lost-key')
  })

  it('do not confirm a repeated write that finds nothing to change while the standby is unreachable', async () => {
    const undo = () => node.askGateway('POST', '/config/undo', { position, allow_opening: true })
    for (const write of [
      undo,
      undo,
      () => node.askGateway('DELETE', '/key-auths/lost-key'),
      () => node.askGateway('DELETE', '/consumers/ann/key-auth/lost-key'),
      () => node.askGateway('POST', '/config/apply', file),
      () => node.askGateway('POST', '/config/apply', file),
      () => node.ask('DELETE', '/apis/gone'),
      () => node.askGateway('POST', '/plugins', guard),
      () => node.askGateway('POST', '/plugins', guard),
    ]) {
      const { status, text } = await withCancelledWait(write())
      expect(status, `${write} ${text}`).to.equal(503)
    }
  })

  it('confirm the repeated write once the standby has the change', async () => {
    await standby.start()
    expect((await node.askGateway('DELETE', '/key-auths/lost-key')).status).to.equal(204)
    expect((await node.askGateway('DELETE', '/consumers/ann/key-auth/lost-key')).status).to.equal(404)
    expect((await node.askGateway('POST', '/config/apply', file)).body.outcome).to.equal('unchanged')
    expect((await node.askGateway('POST', '/plugins', guard)).status).to.equal(409)
    await standby.promote()
    expect(await standby.query('select from gateway_keyauth_credentials')).to.deep.equal([])
  })
})
