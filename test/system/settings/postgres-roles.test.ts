// Real nodes with Postgres users that rotate, and with the manual's role that has limited rights.
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { CommandLine } from '../../support/cli/command-line.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { type NodeProcess, patientPostgres } from '../../support/node/node-process.ts'
import { untilAllNodesCounted, untilDatastoreResponds } from '../../support/node/recovery.ts'
import { root } from '../../support/sources.ts'
import { eventually, until } from '../../support/wait.ts'

describe('the Postgres role of a node', () => {
  let group: NodeGroup
  let line: CommandLine
  let wire: TcpProxy
  /** Roles belong to the server, so each test has its own names. A user's password is its name. */
  let owner: string
  let app: string
  let app2: string

  beforeEach(async () => {
    const suffix = systemRandom.hex(4)
    ;[owner, app, app2] = [`owner_${suffix}`, `app_${suffix}`, `app2_${suffix}`]
    group = await NodeGroup.make()
    line = await CommandLine.on(group.database)
    wire = await TcpProxy.to(group.database.host, group.database.port)
    await sql(`create role ${owner} login password '${owner}';
      drop schema public cascade; create schema public authorization ${owner}`)
  })
  afterEach(() => Promise.all([group, line].map((part) => part.remove())).then(() => wire.stop()))

  const sql = (text: string) => group.database.query(text)
  const urlOf = (user: string) =>
    `postgres://${user}:${user}@127.0.0.1:${wire.port}/${group.database.database}`
  const as = (user: string): JsonObject => ({ postgres: { url: urlOf(user), ...patientPostgres } })
  const troop = (node: NodeProcess, ...words: string[]) => line.run([...words, '-c', node.configPath])
  const write = (node: NodeProcess) =>
    node.askGateway('POST', '/consumers', { username: systemRandom.hex(8) })
  const sessionsOf = async (user: string): Promise<string[]> =>
    (await sql(`select application_name as name from pg_stat_activity where usename = '${user}'`)).map(
      ({ name }) => name,
    )
  const drop = (user: string) => sql(`alter role ${user} valid until '2000-01-01'; drop role ${user}`)

  /** Runs the SQL of a section of the manual with the names of this test. */
  async function runManual(heading: string, user: string): Promise<void> {
    const page = await readFile(join(root, 'docs/reference/postgres.md'), 'utf8')
    const [, statements = ''] = /```sql\n([^`]+)/.exec(page.slice(page.indexOf(`## ${heading}`))) ?? []
    const names: Record<string, string> = { troop_owner: owner, troop: group.database.database }
    await sql(statements.replace(/\b(troop_owner|troop|app2?|secret)\b/g, (word) => names[word] ?? user))
  }
  const addRotating = (user: string) => runManual('A new password or user', user)

  /** A child process with its own connection applies a file of this size. */
  async function applyLarge(node: NodeProcess): Promise<void> {
    const consumers = Array.from({ length: 2100 }, () => ({ username: systemRandom.hex(8) }))
    const files = [{ name: 'kong.json', text: JSON.stringify({ _format_version: '3.0', consumers }) }]
    const { status, text } = await node.askGateway('POST', '/config/apply', { files })
    expect(status, text.slice(0, 200)).to.equal(200)
  }

  /** Returns the errors of the writes that four clients have sent during `work`. */
  async function failedWrites(nodes: readonly NodeProcess[], work: () => Promise<void>): Promise<string[]> {
    const failures: string[] = []
    let isDone = false
    const clients = [...nodes, ...nodes].map(async (node) => {
      while (!isDone) {
        const { status, text } = await write(node)
        if (status !== 201) failures.push(text)
      }
    })
    await work().finally(() => {
      isDone = true
    })
    await Promise.all(clients)
    return failures
  }

  it('can be changed during writes, by a reload and by files, so that the previous role can be dropped', async () => {
    await addRotating(app)
    const [userFile, passwordFile] = [join(line.dir, 'user'), join(line.dir, 'password')]
    const writeFiles = (user: string) =>
      Promise.all([userFile, passwordFile].map((path) => writeFile(path, user)))
    await writeFiles(app)
    const { host, port, database } = group.database
    const withReplica = (user: string) => ({
      postgres: { url: urlOf(user), read_url: urlOf(user), ...patientPostgres },
    })
    const reloading = await group.start(withReplica(app))
    const watching = await group.start({
      postgres: {
        host,
        port,
        database,
        user_file: userFile,
        password_file: passwordFile,
        ...patientPostgres,
      },
    })
    await addRotating(app2)
    const failures = await failedWrites([reloading, watching], async () => {
      await reloading.configure(withReplica(app2))
      const { stdout, stderr } = await troop(reloading, 'reload')
      expect(stdout + stderr).not.to.include('restart')
      await writeFiles(app2)
      await eventually(async () => expect(await sessionsOf(app)).to.deep.equal([]))
      await drop(app)
      await applyLarge(reloading)
    })
    expect(failures).to.deep.equal([])
    await eventually(async () =>
      expect((await sessionsOf(app2)).filter((name) => name === 'troop listener')).to.have.length(2),
    )
    expect((await troop(watching, 'status')).stdout).to.include(`user=${app2}`)

    // The local copy is for the new user too.
    await untilAllNodesCounted([reloading, watching])
    reloading.signal('SIGKILL')
    await reloading.ended()
    await wire.stop()
    await reloading.launch()
    expect(reloading.output).to.include('serves from its local copy')
  })

  it('stays in use while Postgres rejects the new role, and changes even after the previous role was dropped', async () => {
    await addRotating(app)
    const node = await group.start(as(app))
    await node.configure(as(app2))
    await troop(node, 'reload')
    await node.logged(/the datastore refuses new logins/)
    expect((await write(node)).status).to.equal(201)

    await drop(app)
    await addRotating(app2)
    await until(async () => (await sessionsOf(app2)).includes('troop listener'))
    await untilDatastoreResponds(node)
    expect((await write(node)).status).to.equal(201)
  })

  it('keeps its schema if the new user has another default, and warns', async () => {
    await sql(`create schema ${owner} authorization ${owner};
      create role ${app2} login password '${app2}' in role ${owner}`)
    const node = await group.start(as(owner))
    expect((await write(node)).status).to.equal(201)
    await node.configure(as(app2))
    await troop(node, 'reload')
    await eventually(async () => expect(await sessionsOf(owner)).to.deep.equal([]))
    expect((await write(node)).status).to.equal(201)
    await applyLarge(node)
    expect(await sql(`select count(*)::int from ${owner}.gateway_consumers`)).to.deep.equal([{ count: 2102 }])
    const { stdout, stderr } = await troop(node, 'status')
    expect(stdout + stderr).to.include(`set postgres.schema to ${owner} before the node restarts`)
  })

  it('needs only the grants of the manual, and leaves pending migrations to the owner', async () => {
    await sql(`create role ${app} login password '${app}'; revoke all on database ${group.database.database} from public;
      grant connect on database ${group.database.database} to ${owner}`)
    const migrate = async (settings = {}) => {
      await line.configure({ ...as(owner), ...settings })
      const { code, stderr } = await line.run(['migrations', 'up'])
      expect(code, stderr).to.equal(0)
    }
    await migrate()
    await runManual('A role with limited privileges', app)

    const withPlugin = { custom_plugins: [join(root, 'docs/examples/allowances/allowances.ts')] }
    const start = () => group.start({ ...as(app), ...withPlugin })
    expect(await start().catch(String))
      .to.include('migrations are pending')
      .and.include(`"troop migrations up" as their owner, the Postgres user ${owner}`)
      .and.not.include('alter database')
    await migrate(withPlugin)
    const [node, other] = [await start(), await start()]

    const post = async (path: string, body: JsonObject) => {
      const { status, text, headers } = await node.askGateway('POST', path, body)
      expect([status, headers.get('x-troop-applied')], text).to.deep.equal([201, '2/2'])
    }
    await post('/services', { name: 'shop', url: group.upstream.url })
    await post('/services/shop/routes', { paths: ['/'] })
    await post('/plugins', { name: 'key-auth' })
    await post('/plugins', {
      name: 'rate-limiting',
      config: { year: 2, policy: 'cluster', fault_tolerant: false },
    })
    await post('/consumers', { username: 'ada' })
    await post('/consumers/ada/key-auth', { key: 'secret' })
    await post('/consumers/ada/allowances', { per_minute: 5 })
    const call = async (one: NodeProcess) => (await one.call('/', { headers: { apikey: 'secret' } })).status
    expect([await call(node), await call(other), await call(node)]).to.deep.equal([200, 200, 429])
    expect(await failedWrites([node, other], () => applyLarge(node))).to.deep.equal([])
    expect((await node.askGateway('DELETE', '/consumers/ada')).status).to.equal(204)
    expect(await call(other)).to.equal(401)
    for (const words of [['history'], ['config', 'export'], ['migrations', 'list'], ['quit']]) {
      const { code, stderr } = await troop(other, ...words)
      expect(code, `${words}: ${stderr}`).to.equal(0)
    }
    expect(node.output + other.output).not.to.match(/permission denied|must be owner/)
  })
})
