// Secrets that rotate, and schemas, with real nodes.
import { mkdir, mkdtemp, rename, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { generateKey } from '../../../src/cluster/transport/keys.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { type NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { untilDatastoreResponds } from '../../support/node/recovery.ts'
import { until } from '../../support/wait.ts'

describe('nodes in schemas of their own, with secrets that rotate', () => {
  const user = `user_${systemRandom.hex(4)}`
  let group: NodeGroup
  let dir: string
  /** Proxies the nodes' connections to Postgres. */
  let wire: TcpProxy
  /** This node reads its secrets from files. */
  let blue: NodeProcess
  let green: NodeProcess

  /** Replaces all files at once, as Kubernetes does: by a new link `..data`. */
  async function mount(files: Record<string, string>): Promise<void> {
    const version = `..${systemRandom.hex(4)}`
    await mkdir(join(dir, version))
    for (const [name, text] of Object.entries(files)) await writeFile(join(dir, version, name), `${text}\n`)
    await symlink(version, join(dir, '..new'))
    await rename(join(dir, '..new'), join(dir, '..data'))
  }

  const url = (password = '') =>
    `postgres://${user}:${password}@127.0.0.1:${wire.port}/${group.database.database}`
  const greenSettings = (password: string): JsonObject => ({
    postgres: { url: url(password), schema: 'Green-1' },
  })
  const write = (node: NodeProcess, token = '') =>
    node.askGateway(
      'POST',
      '/consumers',
      { username: systemRandom.hex(4) },
      { authorization: `Bearer ${token}` },
    )

  before(async () => {
    group = await NodeGroup.make()
    const { query, host, port, database } = group.database
    wire = await TcpProxy.to(host, port)
    await query(`create user ${user} password 'one'; grant create on database ${database} to ${user};
      grant all on all tables in schema public to ${user}`)
    dir = await mkdtemp(join(tmpdir(), 'troop-secrets-'))
    await mount({ password: 'one', token: 'first', keys: generateKey(systemRandom) })
    for (const name of ['password', 'token', 'keys']) await symlink(join('..data', name), join(dir, name))
    blue = await group.start({
      postgres: { url: url(), password_file: join(dir, 'password'), schema: 'blue' },
      admin_api_token_file: join(dir, 'token'),
      cluster: { ...patientCluster, encrypt_file: join(dir, 'keys') },
    })
    green = await group.start(greenSettings('one'))
  })
  after(async () => {
    await group.remove()
    await wire.stop()
    await rm(dir, { recursive: true })
  })

  it('see neither each other nor the tables in public', async () => {
    const inPublic = () =>
      group.database.query('select (select count(*) from events) e, (select count(*) from nodes) n')
    const before = await inPublic()
    expect((await write(blue, 'first')).headers.get('x-troop-applied')).to.equal('1/1')
    expect((await green.askGateway('GET', '/consumers')).body.data).to.deep.equal([])
    expect((await write(green)).headers.get('x-troop-applied')).to.equal('1/1')
    expect(await inPublic()).to.deep.equal(before)
    expect(before[0].n).to.equal('0')
  })

  it('take a new password from the file by themselves, and from the settings at a reload', async () => {
    await group.database.query(`alter user ${user} password 'two'`)
    // Unlike pg_terminate_backend, this also ends a login with the old password that is under way.
    wire.cut()
    await green.logged(/LoginRefused/)
    expect((await write(green)).text).to.include('refuses the login')
    await green.configure(greenSettings('two'))
    green.signal('SIGHUP')
    await untilDatastoreResponds(green)
    expect((await write(green)).status).to.equal(201)

    const key = generateKey(systemRandom)
    await mount({ password: 'two', token: 'second', keys: key })
    await untilDatastoreResponds(blue, { authorization: 'Bearer second' })
    expect((await write(blue, 'second')).status).to.equal(201)
    expect((await write(blue, 'first')).status).to.equal(401)
    expect(blue.output + green.output).not.to.match(/:two@|second/)

    await group.start({
      postgres: { url: url('two'), schema: 'blue' },
      cluster: { ...patientCluster, encrypt: key },
    })
    await until(async () => /"members?":|member joined/.test(blue.output))
    expect((await write(blue, 'second')).headers.get('x-troop-applied')).to.equal('2/2')
  })
})
