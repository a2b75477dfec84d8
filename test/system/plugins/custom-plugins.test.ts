// A custom plugin in an arbitrary folder, on a real node: it can import Troop, and a reload loads its new
// code completely or not at all.
import { execFile } from 'node:child_process'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { troopProgram } from '../../support/node/bundle.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { checkOutRelease, lastRelease, type ReleasedCheckout } from '../../support/node/released-checkout.ts'
import { root } from '../../support/sources.ts'
import { eventually } from '../../support/wait.ts'

describe('custom plugin in its own folder', () => {
  let folder: string
  let database: TestDatabase
  let upstream: Upstream
  let node: NodeProcess

  before(async () => {
    folder = await mkdtemp(join(tmpdir(), 'troop-custom-'))
    database = await testDatabase()
    upstream = await new Upstream().start()
    await write('greeting.ts', greeting())
    await write('words/word.ts', word('hello'))
    await write('words/spare.cjs', "module.exports = 'spare'")
    node = await NodeProcess.start(database, { workers: 2, custom_plugins: [join(folder, 'greeting.ts')] })
    await node.ask('POST', '/apis', { name: 'a', request_path: '/a', upstream_url: upstream.url })
    await node.ask('POST', '/apis/a/plugins', { name: 'greeting', config: { mark: '!' } })
  })
  after(async () => {
    await node?.remove()
    await upstream?.stop()
    await database?.drop()
    await rm(folder, { recursive: true, force: true })
  })

  async function write(path: string, text: string): Promise<void> {
    await mkdir(dirname(join(folder, path)), { recursive: true })
    await writeFile(join(folder, path), text)
  }

  /**
   * Returns the values that the upstream receives. Each call uses a new connection, so that both workers take
   * part.
   */
  async function told(): Promise<string[]> {
    const calls = Array.from({ length: 12 }, () => node.call('/a', { headers: { connection: 'close' } }))
    return [...new Set((await Promise.all(calls)).map(({ body }) => body?.headers['x-greeting']))]
  }

  async function reload(): Promise<{ code: number; stdout: string }> {
    const args = [troopProgram, 'reload', '-c', node.configPath]
    const ran = promisify(execFile)(process.execPath, args, { env: { ...process.env, NO_COLOR: '1' } })
    return ran.then(
      ({ stdout }) => ({ code: 0, stdout }),
      ({ code, stdout }) => ({ code, stdout }),
    )
  }

  it('imports troop and its own files from any path', async () => {
    expect(await told()).to.deep.equal(['hello spare !'])
  })

  it('loads a plugin again by a reload in every worker, with its imports', async () => {
    await write('words/word.ts', word('good day'))
    await write('words/spare.cjs', "module.exports = 'to all'")
    const { code, stdout } = await reload()
    expect({ code, stdout }).to.deep.include({ code: 0 })
    expect(stdout).to.match(/\[INFO\] the code of \S+greeting\.ts changed\n\[OK\] Reloaded\n$/)
    expect(await told()).to.deep.equal(['good day to all !'])
  })

  it('keeps a loaded plugin whose code has not changed', async () => {
    const { stdout } = await reload()
    expect(stdout).not.to.match(/changed/)
    expect(await told()).to.deep.equal(['good day to all !'])
  })

  const faults: Record<string, [code: string, said: RegExp]> = {
    'does not load': ['export const word = {{', /it failed to load at \S+word\.ts:1/],
    'can be opened in one worker only': [
      `import { threadId } from 'node:worker_threads'
       export const word = 'half'
       export const opened = () => { if (threadId % 2) throw new Error('not here') }`,
      /greeting.*not here/,
    ],
  }
  for (const [name, [code, said]] of Object.entries(faults)) {
    it(`rejects a plugin that ${name}, and keeps the earlier code in all workers`, async () => {
      await write('words/word.ts', code)
      const ran = await reload()
      expect(ran.code).to.equal(1)
      expect(ran.stdout).to.match(said)
      expect(await told()).to.deep.equal(['good day to all !'])
      const plugins = await node.ask('GET', '/plugins/schema/greeting')
      expect(Object.keys(plugins.body.fields)).to.deep.equal(['mark'])
    })
  }

  it('adds an entity with table and routes, and a configuration field, by a reload', async () => {
    await write('words/word.ts', word('welcome'))
    await write('greeting.ts', greeting({ field: "name: { type: 'string' },", more: stored('word') }))
    expect((await reload()).code).to.equal(0)
    expect(await told()).to.deep.equal(['welcome to all !'])
    await node.ask('POST', '/consumers', { username: 'bob' })
    const made = await node.ask('POST', '/consumers/bob/greetings', { word: 'moin' })
    expect(made.status, made.text).to.equal(201)
    const schema = await node.ask('GET', '/plugins/schema/greeting')
    expect(Object.keys(schema.body.fields)).to.deep.equal(['mark', 'name'])
  })

  it("rejects a reload that changes the lookups of a plugin's entity, and suggests a remedy", async () => {
    await write('greeting.ts', greeting({ more: stored('consumer_id') }))
    const { code, stdout } = await reload()
    expect(code).to.equal(1)
    expect(stdout).to.match(/the lookups of the entity greetings have changed .*\n.*restart the node/)
    expect(await told()).to.deep.equal(['welcome to all !'])
  })
})

describe('custom plugin with credentials for the consumers of routes, beside a node of the last release that lacks it', () => {
  let release: ReleasedCheckout
  let group: NodeGroup
  let node: NodeProcess
  let older: NodeProcess

  before(async function () {
    release = await checkOutRelease(this, lastRelease.commit)
    group = await NodeGroup.make()
    node = await group.start({ custom_plugins: [join(root, 'docs/examples/badges/badges.ts')] })
    older = await NodeProcess.prepare(group.database, { cluster: patientCluster }, { checkout: release.dir })
    group.nodes.push(older)
    await older.launch()
    await eventually(async () =>
      expect((await node.ask('GET', '/cluster?status=alive')).body.total).to.equal(2),
    )
    await write('POST', '/services', { name: 'hall', url: group.upstream.url })
    await write('POST', '/services/hall/routes', { name: 'open', paths: ['/open'] })
    await write('POST', '/services/hall/routes', { name: 'staff', paths: ['/staff'] })
    await write('POST', '/routes/staff/plugins', { name: 'badges' })
    await write('POST', '/consumers', { username: 'bob' })
  })
  after(async () => {
    await group?.remove()
    await release?.remove()
  })

  /** Both nodes must have applied the write. */
  async function write(method: string, path: string, body?: JsonObject) {
    const { status, text, headers, body: row } = await node.askGateway(method, path, body)
    expect(status, text).to.be.below(300)
    expect(headers.get('x-troop-applied'), `${method} ${path}`).to.equal('2/2')
    return row
  }

  const enter = (badge: string) => node.call('/staff', { headers: { badge, 'x-anonymous-consumer': 'true' } })

  it('identifies the consumer by its credential (a badge) from the next request on, until the badge changes', async () => {
    expect((await enter('b-1')).status).to.equal(401)
    const { id } = await write('POST', '/consumers/bob/badges', { code: 'b-1' })
    expect((await enter('b-1')).body.headers)
      .to.include({ 'x-consumer-username': 'bob', 'x-credential-identifier': id })
      .and.not.have.property('x-anonymous-consumer')
    await write('PATCH', '/badges/b-1', { code: 'b-2' })
    expect([(await enter('b-1')).status, (await enter('b-2')).status]).to.deep.equal([401, 200])
  })

  it('loads its credentials (badges) from a configuration file', async () => {
    const text = '_format_version: "3.0"\nconsumers: [{username: ann, badges: [{code: a-1}]}]'
    expect(await write('POST', '/config/apply', { files: [{ name: 'kong.yml', text }] })).to.include({
      create: 2,
    })
    expect((await enter('a-1')).body.headers).to.include({ 'x-consumer-username': 'ann' })
  })

  it('masks its secret codes in the events of both versions and both Admin APIs', async () => {
    for (const { body } of [
      await node.askGateway('GET', '/cluster/events'),
      await node.ask('GET', '/cluster/events'),
      await older.askGateway('GET', '/cluster/events'),
    ]) {
      const events = body.data.filter(({ entity }: JsonObject) => entity === 'badges')
      expect(events.map((event: { new: JsonObject }) => event.new.code)).to.deep.equal(
        Array(3).fill('******'),
      )
    }
  })

  it('deletes the credentials (badges) of a consumer that the older node deletes, and that node keeps serving', async () => {
    const { status, headers } = await older.askGateway('DELETE', '/consumers/bob')
    expect([status, headers.get('x-troop-applied')]).to.deep.equal([204, '2/2'])
    expect((await enter('b-2')).status).to.equal(401)
    expect((await node.askGateway('GET', '/badges')).body.data).to.have.length(1)
    // The older node lacks the plugin, and rejects all requests that need it.
    expect([(await older.call('/open')).status, (await older.call('/staff')).status]).to.deep.equal([
      200, 503,
    ])
  })

  it('cannot be configured for Kong 0.8 APIs, whose Admin API does not list its table', async () => {
    const { status, text } = await node.ask('POST', '/plugins', { name: 'badges' })
    expect(status).to.equal(400)
    expect(text).to.include('only works with routes')
    expect((await node.ask('GET', '/status')).body.database).not.to.have.property('badges')
  })
})

function word(text: string): string {
  return `export const word: string = ${JSON.stringify(text)}\nexport const opened = () => {}`
}

function greeting({ field = '', more = '' } = {}): string {
  return `import { definePlugin, defineEntity, sql } from 'troop'
import { word, opened } from './words/word.ts'
import spare from './words/spare.cjs'

export default definePlugin({
  name: 'greeting',
  config: { mark: { type: 'string', default: '.' }, ${field} },
  ${more}
  open() {
    opened()
    return {
      access(request, config) {
        request.headers.set('X-Greeting', word + ' ' + spare + ' ' + config.mark)
        return undefined
      },
    }
  },
})
`
}

/** An entity that is looked up by a column. */
function stored(column: string): string {
  return `entities: [defineEntity({
    name: 'greetings',
    fields: {
      id: { type: 'id', readOnly: true },
      created_at: { type: 'timestamp', readOnly: true },
      consumer_id: { type: 'id', required: true, references: 'consumers' },
      word: { type: 'string' },
    },
    lookups: [{ prefix: 'greetings', by: ['${column}'] }],
    owner: { column: 'consumer_id', path: 'greetings' },
  })],
  migrations: {
    '0001_greetings': {
      async up(db) {
        await sql\`create table greetings (
          id uuid primary key default gen_random_uuid(),
          created_at bigint not null default created_now(),
          consumer_id uuid not null references consumers on delete cascade,
          word text)\`.execute(db)
        await sql\`select log_changes('greetings'::regclass)\`.execute(db)
      },
    },
  },`
}
