// `troop keyring`, and the other commands with the right key, a wrong one and none.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import pg from 'pg'
import { CommandLine, type Ran } from '../../support/cli/command-line.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { testKey } from '../../support/node/keyring.ts'
import { kongDatabase } from '../../support/node/kong-database.ts'
import { fillKong } from '../../support/node/kong-rows.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { eventually } from '../../support/wait.ts'

const [first, second, foreign] = [testKey('first'), testKey('second'), testKey('foreign')]
const keyring_keys = [first.text, second.text]

function expectExit({ code, stdout, stderr }: Ran, wanted: number, ...parts: string[]): string {
  const output = stdout + stderr
  expect(code, output).to.equal(wanted)
  for (const part of parts) expect(output).to.include(part)
  for (const { text } of [first, second, foreign]) expect(output).not.to.include(text.slice(0, 20))
  return output
}

describe('troop keyring activate', () => {
  const resources = new AsyncDisposableStack()
  let group: NodeGroup
  let line: CommandLine
  let node: NodeProcess
  let peer: NodeProcess
  let wire: TcpProxy

  before(async () => {
    group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    line = resources.adopt(await CommandLine.on(group.database), (made) => made.remove())
    node = await group.start()
    await node.askGateway('POST', '/consumers', { username: 'mira' })
    await node.askGateway('POST', '/consumers/mira/key-auth', { key: 'hush' })
    peer = await group.start({ keyring_keys })
    const { hostname, port } = new URL(node.gatewayAdmin)
    wire = resources.adopt(await TcpProxy.to(hostname, Number(port)), (made) => made.stop())
    await eventually(async () => expect((await state()).keys).to.have.length(2))
  })
  after(() => resources.disposeAsync())

  const state = async () => (await node.askGateway('GET', '/keyring')).body
  const keyring = (...words: string[]) => line.run(['keyring', ...words, '--admin', `127.0.0.1:${wire.port}`])

  const heldUp = `from pg_stat_activity
    where datname = current_database() and wait_event_type = 'Lock' and query like 'lock table%'`

  /** Blocks activations at a table until `act` has finished. */
  async function whileHeldUp<Result>(act: () => Promise<Result>): Promise<Result> {
    const { host, port, user, password, database } = group.database
    const session = new pg.Client({ host, port, user, password, database })
    await session.connect()
    try {
      await session.query('begin; lock table gateway_keyauth_credentials in row exclusive mode')
      return await act()
    } finally {
      await session.end()
    }
  }

  /** Cuts the command's connections while its activation is held up. */
  async function cutDuring(words: string[], meanwhile: () => Promise<unknown>): Promise<Ran> {
    const { ran } = await whileHeldUp(async () => {
      const ran = keyring('activate', '--yes', ...words)
      await eventually(async () =>
        expect(await group.database.query(`select pid ${heldUp}`)).to.have.length(1),
      )
      expectExit(await keyring('activate', 'none', '--yes'), 1, 'another activation is running')
      wire.cut()
      await meanwhile()
      return { ran }
    })
    return ran
  }

  it('neither prints nor sends a key that is given in place of its id', async () => {
    const roundTrips = await wire.countRoundTrips(async () => {
      expectExit(await keyring('activate', first.text), 1, `not a key ID; its ID is ${first.id}`)
      expectExit(await keyring('activate', first.text.slice(0, -3), '--json'), 1, 'key-id-invalid')
      expectExit(await keyring('activate', first.id, first.text), 1, 'Unexpected argument')
      expectExit(await keyring('activate', `--key=${first.text}`), 1, 'Nonexistent flag')
      expectExit(await keyring('activate', '--yes'), 1, 'troop keyring list')
    })
    expect(roundTrips).to.equal(0)
  })

  it('reports the node that lacks the key before it prompts', async () => {
    const missing = `${first.id} is missing on `
    expectExit(await keyring('list'), 0, `${first.id}  unused  1/2`, missing, node.clusterAddress, 'in clear')
    expect(expectExit(await keyring('activate', first.id), 1, missing)).not.to.include('This encrypts')
    await node.configure({ keyring_keys })
    node.signal('SIGHUP')
    await node.logged(/reloaded/)
  })

  it('changes nothing without a confirmation', async () => {
    const warnings = ['2 entities', 'wait or get a 503', 'If you lose the key, you lose the configuration']
    expectExit(await keyring('activate', first.id), 1, ...warnings, '--yes')
    const words = ['keyring', 'activate', first.id, '--admin', node.gatewayAdmin]
    expect((await line.answerOnTerminal('', ...words)).stdout).to.include('the answer was no')
    expectExit(await keyring('activate', 'None'), 0, 'Nothing to change')
    expect((await state()).active).to.equal(null)
  })

  it('turns the keyring on after a confirmation, and reports where plaintext remains', async () => {
    const words = ['keyring', 'activate', first.id.toUpperCase(), '--admin', node.gatewayAdmin]
    const ran = await line.answerOnTerminal('y', ...words)
    const places = [`before change ${(await state()).position},`, 'copy-set-aside/', 'dumps', 'erasure.md']
    expectExit(
      { ...ran, stderr: '' },
      0,
      `${first.id} is active, on 2 of 2 nodes`,
      'in plaintext in',
      ...places,
    )
  })

  it('keeps tracking a rotation after its connection breaks', async () => {
    const ran = await cutDuring([second.id], async () => {})
    expectExit(
      ran,
      0,
      `${second.id} is active, on 2 of 2 nodes`,
      `encrypted with the key ${first.id}`,
      'rotate-key',
    )
    expectExit(await keyring('list'), 0, `${first.id}  needed  2/2`, `${second.id}  active  2/2`)
  })

  it('lets the activation continue after Ctrl-C, and reports that', async () => {
    const { position } = await state()
    const words = ['keyring', 'activate', second.id, '--yes', '--admin', node.gatewayAdmin]
    await whileHeldUp(async () => {
      expectExit(
        await line.interruptAt('Waiting for writes in progress', ...words),
        130,
        'The activation continues',
      )
      expectExit(await keyring('list'), 0, 'An activation is running')
    })
    await eventually(async () => {
      const after = await state()
      expect([after.position > position, after.activation]).to.deep.equal([true, null])
    })
  })

  it('exits with 4 if the activation ended without effect while the command was disconnected', async () => {
    const waiting = `select pg_terminate_backend(pid) ${heldUp}`
    const end = () => eventually(async () => expect(await group.database.query(waiting)).to.have.length(1))
    expectExit(await cutDuring([second.id, '--timeout', '1s'], end), 4, 'not confirmed')
    await node.logged(/activation of the keyring failed/)
  })

  it('exits with 3 and reports a node that has not applied the activation', async () => {
    const kill = async () => peer.signal('SIGKILL')
    const ran = await cutDuring(['none', '--timeout', '5s', '--json'], kill)
    expectExit(ran, 3)
    const { lagging, ...result } = JSON.parse(ran.stdout)
    expect(result).to.include({ outcome: 'saved', active: null, applied: 1, nodes: 2 })
    expect(lagging.join()).to.include(peer.clusterAddress)
  })
})

describe('commands on an encrypted datastore', () => {
  const resources = new AsyncDisposableStack()
  const missing = `sealed with the key ${first.id}`
  let database: TestDatabase
  let kong: TestDatabase
  let line: CommandLine
  let file: string
  let importKong: string[]

  before(async () => {
    database = resources.adopt(await testDatabase(), (made) => made.drop())
    kong = resources.adopt(await kongDatabase('3.9'), (made) => made.drop())
    await fillKong(kong, '3.9', 'http://127.0.0.1:9', 1)
    const { user, password, host, port } = kong
    importKong = [
      'config',
      'import-kong',
      '--from',
      `postgres://${user}:${password}@${host}:${port}/${kong.database}`,
    ]
    line = resources.adopt(await CommandLine.on(database), (made) => made.remove())
    file = join(line.dir, 'kong.json')
    const consumers = [{ username: 'mira', keyauth_credentials: [{ key: 'key-0' }] }]
    await writeFile(file, JSON.stringify({ _format_version: '3.0', consumers }))
  })
  after(() => resources.disposeAsync())

  const events = () => database.query('select position, body from events order by position')

  async function expectImportSealed(words: readonly string[]): Promise<void> {
    await line.configure({ keyring_keys })
    expectExit(await line.troop('migrations', 'reset', '--yes'), 0)
    expectExit(await line.troop(...words), 0, 'Imported')
    const texts = await database.query(
      'select key from gateway_keyauth_credentials union all select secret from cluster',
    )
    expect(texts.map(({ key }) => key.includes(`$${first.id}$`))).to.deep.equal([true, true])
    expect(JSON.stringify(await events())).not.to.include('key-0')
  }

  it('warn of a reset after which another key would be active', async () => {
    await line.configure({ keyring_keys })
    expectExit(await line.troop('migrations', 'reset', '--yes'), 0)
    expectExit(await line.troop('migrations', 'up'), 0, `uses ${first.id}`)
    await line.configure({ keyring_keys: keyring_keys.toReversed() })
    expectExit(await line.troop('migrations', 'reset', '--yes'), 0, `will use the key ${second.id}`)
  })

  it('encrypt an import from Kong from its first row', () => expectImportSealed(importKong))

  it('encrypt an import of a file from its first row', () => expectImportSealed(['config', 'import', file]))

  for (const [held, keys] of Object.entries({ 'a wrong key': [foreign.text], 'no key': [] })) {
    it(`change nothing with ${held}, and report the id of the required key`, async () => {
      await line.configure({ keyring_keys: keys })
      const before = await events()
      const writers = [
        ['migrations', 'up'],
        // This is `kong migrations bootstrap`.
        ['migrations', 'up', '--unattended'],
        ['migrations', 'reset', '--yes'],
        ['config', 'import', file, '--force'],
        [...importKong, '--replace'],
      ]
      for (const words of writers) expectExit(await line.troop(...words), 1, missing)
      expectExit(await line.troop('migrations', 'list', '--exit-code'), 0, missing, 'Executed migrations')
      expect(await events()).to.deep.equal(before)
    })
  }

  it('do not restart a node whose settings have lost the key', async () => {
    const cluster = { ...patientCluster, start_without_postgres: 'always' }
    await line.configure({ keyring_keys, cluster })
    expectExit(await line.troop('migrations', 'up'), 0)
    expectExit(await line.troop('start'), 0)
    const pid = await line.pid()
    await line.configure({ keyring_keys: [second.text], cluster })
    expectExit(await line.troop('restart'), 1, 'Not restarted', missing)
    expect((await line.status()).status).to.include({ pid, ready: true })
    await line.configure({ keyring_keys })
    expectExit(await line.troop('check', '--json'), 0)
    expectExit(await line.troop('restart'), 0)
    expect(await line.pid()).not.to.equal(pid)
  })

  it('hide keys in an environment variable from plugins and the log, also across a reload', async () => {
    const env = { TROOP_KEYRING_KEYS: first.text }
    const plugin = join(line.dir, 'peek.mjs')
    await writeFile(
      plugin,
      `console.log('the plugin sees ' + process.env.TROOP_KEYRING_KEYS + ' in ' + (await import('node:worker_threads')).threadId)
       export default (await import('troop')).definePlugin({ name: 'peek', priority: 1, config: {}, phases: {} })`,
    )
    const node = await NodeProcess.prepare(
      database,
      { custom_plugins: [plugin], log_level: 'debug' },
      { env },
    )
    resources.defer(() => node.remove())
    await node.launch()
    await node.logged(/the plugin sees undefined in [1-9]/)
    node.signal('SIGHUP')
    await node.logged(/reloaded/)
    expect((await node.askGateway('GET', '/keyring')).body.ids).to.deep.equal([first.id])
    expect(node.output + (await node.askGateway('GET', '/')).text).not.to.include(first.text)
  })
})
