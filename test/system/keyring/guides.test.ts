// Follows the guides on the keyring, on a lost database and on lost secrets, one after the other on one node.
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import { expect } from 'chai'
import { CleanupStack } from '../../../src/base/cleanup-stack.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { SealingKey } from '../../../src/base/keyring.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { type Ask, adminClientOf, emergencyToken, filesOf, withUsers } from '../../support/admin/users.ts'
import { Reader } from '../../support/manual/reader.ts'
import { freeAddress } from '../../support/network/free-port.ts'
import { testKey } from '../../support/node/keyring.ts'
import { NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { DebianPostgres, requirePostgres } from '../../support/programs/debian-postgres.ts'
import { eventually } from '../../support/wait.ts'

describe('the guides on the keyring, a lost database and lost secrets', () => {
  const resources = new CleanupStack()
  let postgres: DebianPostgres
  let node: NodeProcess
  let ask: Ask
  let env: NodeJS.ProcessEnv
  /** Each step adds one API key. */
  const apiKeys: string[] = []
  /** The ids of the keyring's keys, in the order in which they were made. */
  const made = new Set<string>()

  before(async function () {
    const bin = requirePostgres(this)
    postgres = await DebianPostgres.primary(bin)
    resources.defer('Postgres', () => postgres.remove())
    await postgres.query(`alter role troop password 'secret'`)
    await postgres.query('create database troop')
    const { port, dir } = postgres
    node = await NodeProcess.start(
      { host: '127.0.0.1', port, user: 'troop', password: 'secret', database: 'troop' },
      { ...withUsers, admin_listen: await freeAddress(), cluster: patientCluster },
    )
    resources.defer('node', () => node.remove())
    ask = adminClientOf(node, emergencyToken)
    await mkdir(join(node.dir, 'etc'))
    env = {
      PATH: [bin, process.env.PATH].join(delimiter),
      HOME: node.dir,
      PGHOST: dir,
      PGPORT: String(port),
      PGUSER: 'troop',
      TROOP_CONFIG: node.configPath,
      TROOP_ADMIN_TOKEN: emergencyToken,
    }
    const { url } = resources.use('upstream', await new Upstream().start())
    const services = [{ name: 'shop', url, routes: [{ paths: ['/'] }], plugins: [{ name: 'key-auth' }] }]
    await ask('POST /config/apply', filesOf({ services, consumers: [{ username: 'ann' }] }))
    await follow('keyring.md', /^## [12]\./)
  })
  after(() => resources.release())

  const keyFile = () => join(node.dir, 'etc/keyring')
  const readKeys = async () => (await readFile(keyFile(), 'utf8')).trim().split('\n')
  const metrics = async () => (await ask('GET /metrics')).text

  async function writeKeys(keys: readonly string[]): Promise<void> {
    const ids = keys.map((key) => new SealingKey(key).id)
    await writeFile(keyFile(), keys.join('\n'))
    await eventually(async () => expect((await ask('GET /keyring')).body.ids).to.deep.equal(ids))
    for (const id of ids) made.add(id)
  }

  async function follow(guide: string, headings = /^/): Promise<void> {
    const localize = (page: string) =>
      page
        .split(/^(?=## )/m)
        .filter((section) => headings.test(section))
        .join('')
        .replace(/\b(ben|back-door)\b/g, `$1-${apiKeys.length}`)
        .replaceAll('3/3', '1/1')
        .replaceAll('127.0.0.1:8002', new URL(node.gatewayAdmin).host)
        .replaceAll('/etc/troop', join(node.dir, 'etc'))
        .replaceAll('/var/lib/troop', join(node.dir, 'work'))
    const configure = (settings: JsonObject) => node.configure(settings)
    await new Reader({ dir: node.dir, env, localize, configure }).follow(guide)
    for (const key of await readKeys()) made.add(new SealingKey(key).id)
  }

  const rotation = () => follow('keyring.md', /^## 3\./)
  const lostSecrets = () => follow('lost-secrets.md')

  async function lostDatabase(): Promise<void> {
    await eventually(async () => expect(await metrics()).to.include('local_copy_state{state="complete"} 1'))
    await postgres.query('drop database troop with (force)')
    await follow('lost-database.md')
  }

  async function expectKeptBy(step: () => Promise<unknown>): Promise<void> {
    const lines = async () => (await ask('GET /config')).body.config.split('\n')
    apiKeys.push((await ask('POST /consumers/ann/key-auth', {})).body.key)
    const before = await lines()
    await step()
    expect((await ask('GET /keyring')).body.active).to.equal([...made].at(-1))
    expect(await lines()).to.include.members(before)
    for (const apikey of apiKeys) expect((await node.call('/', { headers: { apikey } })).status).to.equal(200)
  }

  // Each of the six orders of the three guides is a part of this sequence.
  const steps = [0, 1, 2, 0, 1, 0, 2, 1, 0].flatMap((i) => [lostSecrets, rotation, lostDatabase][i] ?? [])
  for (const [i, step] of steps.entries())
    it(`keep all entities under the newest key: step ${i + 1}, ${step.name}`, () => expectKeptBy(step))

  it('recover with the active key even if it is last in the key file', async () => {
    const { id, text } = testKey('appended')
    await writeKeys([...(await readKeys()), text])
    await ask('POST /keyring/activate', { key: id })
    await expectKeptBy(lostDatabase)
  })

  it('replace the active key of a file that was overwritten', async () => {
    const { id, text } = testKey('overwriting')
    await writeKeys([text])
    await expectKeptBy(() => ask('POST /keyring/activate', { key: id }))
  })

  it('end with a metric and a line in the log once the keyring is off', async () => {
    expect(await metrics()).to.include('troop_keyring_inactive 0')
    await follow('keyring.md', /^## 5\./)
    expect(await metrics()).to.include('troop_keyring_inactive 1')
    await node.logged(/"actor".*keyring switched off/)
  })
})
