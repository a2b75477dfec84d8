// The steps of docs/reference/recovery.md, and the reads of the Admin APIs while Postgres is unreachable.

import { execFile } from 'node:child_process'
import { cp, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { loggedOf } from '../../../src/catalog/local-copy/copied-rows.ts'
import { readReceipt } from '../../../src/catalog/local-copy/receipt-file.ts'
import { Database } from '../../../src/datastore/postgres/database.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import { readCopyId } from '../../../src/node/control/token.ts'
import { workingDirAt } from '../../../src/node/host/working-dir.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { shippedTables } from '../../support/catalog/copy-node.ts'
import type { Ran } from '../../support/cli/command-line.ts'
import { type TestDatabase, type TestServer, testServer } from '../../support/datastore/postgres.ts'
import { parts } from '../../support/event-log/log.ts'
import { addMarkedRows, markedFile, marker, showsSecret } from '../../support/model/marked-secrets.ts'
import { certificate, certificateKey, rootCertificate } from '../../support/network/certificate.ts'
import { troopProgram } from '../../support/node/bundle.ts'
import { type DatastoreAddress, NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { untilAllNodesCounted } from '../../support/node/recovery.ts'
import { noKeys, plainDatabase } from '../../support/permissive-options.ts'
import { Traffic } from '../../support/proxy/traffic.ts'
import { root } from '../../support/sources.ts'
import { eventually, until } from '../../support/wait.ts'

const settings = {
  cluster: patientCluster,
  custom_plugins: [join(root, 'docs/examples/badges/badges.ts')],
  admin_api_token: 'write-token-of-the-test',
  admin_api_read_tokens: ['read-token-of-the-test'],
}
const writer = { Authorization: `Bearer ${settings.admin_api_token}` }
const reader = { Authorization: `Bearer ${settings.admin_api_read_tokens[0]}` }
const tables = [...loggedOf(shippedTables).map(({ name }) => name), 'badges']
const copyHeader = 'x-troop-copy-position'

describe('a lost database', () => {
  let server: TestServer
  let lost: TestDatabase
  let upstream: Upstream
  let node: NodeProcess
  let position: string
  let rowsBefore: unknown
  let exportBefore: string
  let file: string

  const gateway = (request: string, body?: JsonObject, headers = writer) =>
    node.askGateway(...(request.split(' ') as [string, string]), body, headers)
  const apis = (request: string, body?: JsonObject) =>
    node.ask(...(request.split(' ') as [string, string]), body, writer)
  const add = async (ask: typeof apis, path: string, row: JsonObject) => {
    const { status, text } = await ask(`POST ${path}`, row)
    expect(status, text).to.be.below(300)
  }
  const troop = (...words: string[]) =>
    new Promise<Ran>((resolve) => {
      const args = [troopProgram, ...words, '-c', node.configPath]
      const child = execFile(process.execPath, args, (_, stdout, stderr) =>
        resolve({ code: child.exitCode, stdout, stderr }),
      )
    })

  before(async () => {
    server = await testServer()
    lost = await server.database()
    upstream = await new Upstream().start()
    node = await NodeProcess.start(lost, settings)
    await add(gateway, '/config', { config: JSON.stringify(markedFile()) })
    await addMarkedRows(gateway, apis)
    await add(gateway, '/services', { name: 'live', url: upstream.url })
    for (const name of ['key-auth', 'basic-auth', 'badges']) {
      await add(gateway, '/services/live/routes', { name, paths: [`/${name}`] })
      await add(gateway, `/routes/${name}/plugins`, { name })
    }
    await add(gateway, '/consumers/mira/badges', { code: 'gold' })
    await add(gateway, '/consumers/mira/key-auth', { key: 'brief', ttl: 3600 })
    await add(gateway, '/certificates', { cert: certificate, key: certificateKey, tags: ['managed-by-acme'] })
    const authority = (await gateway('POST /ca_certificates', { cert: rootCertificate })).body.id
    await add(gateway, '/services', {
      name: 'tls',
      url: 'https://a.test',
      ca_certificates: [authority],
      enabled: false,
    })
    await add(gateway, '/consumers/mira/mtls-auth', {
      subject_name: 'mira',
      ca_certificate: { id: authority },
    })
    await add(gateway, '/consumers/mira/acls', { group: 'on', tags: ['1:30'] })
    await add(gateway, '/consumers/mira/plugins', { name: 'rate-limiting', config: { day: 1_000_000 } })
    await add(gateway, '/vaults', { name: 'env', prefix: 'mine' })
    await add(apis, '/apis', { name: 'v1', request_path: '/v1', upstream_url: upstream.url })
    await add(apis, '/apis/v1/plugins', { name: 'basic-auth' })
    // biome-ignore lint/suspicious/noTemplateCurlyInString: these texts must not be filled in
    const placeholders = ['${{ env "DECK_KEY" }}', '$KEY']
    for (const table of [
      'keyauth_credentials (consumer_id, key)',
      'gateway_keyauth_credentials (consumer, key)',
    ]) {
      const owners = table.replace(/keyauth.*/, 'consumers')
      await lost.query(`insert into ${table} select id, unnest($1::text[]) from ${owners}`, [placeholders])
    }
    // The response waits until the node has all changes before this one, too.
    position = (await gateway('POST /consumers', { custom_id: 'last' })).headers.get(
      'x-troop-position',
    ) as string
    await until(async () => {
      const { receiptFile, controlFile } = workingDirAt(join(node.dir, 'work'))
      return Boolean((await readReceipt(receiptFile, await readCopyId(controlFile), noKeys()))?.leaseEndsAt)
    })
    rowsBefore = await readRows(lost)
    exportBefore = (await gateway('GET /config')).body.config
    file = join(node.dir, 'gateway.yml')
    await server.stop()
  })

  after(async () => {
    await Promise.all([node?.remove(), upstream?.stop()])
    await server?.remove()
  })

  it('still lets both Admin APIs read from the local copy, and their responses indicate that', async () => {
    for (const { status, headers } of [await gateway('GET /routes/shop'), await apis('GET /apis/v1')])
      expect([status, headers.get(copyHeader)]).to.eql([200, position])
    expect((await gateway('GET /config')).body.config).to.equal(exportBefore)
    for (const path of ['/config', '/key-auths', '/plugins?search=', '/certificates']) {
      const { status, text } = await gateway(`GET ${path}`, undefined, reader)
      expect([status, showsSecret(text)], path).to.eql([200, false])
    }
  })

  it('does not let writes, plans or history reads use the local copy', async () => {
    const files = [{ name: 'kong.yml', text: exportBefore }]
    const answers = [
      await gateway('DELETE /routes/absent'),
      await gateway('POST /config/plan', { files }),
      await gateway('GET /config?at=1'),
      await apis('PATCH /apis/absent', { name: 'other' }),
    ]
    for (const { status, headers } of answers) expect([status, headers.get(copyHeader)]).to.eql([503, null])
  })

  it('can be exported from the copy of a running node', async () => {
    const { code, stderr } = await troop('config', 'export', '--copy', '-o', file)
    expect(code, stderr).to.equal(0)
    expect(stderr).to.include(`change ${position},`).and.include('apis (2)').and.not.include('!')
  })

  it('can also be exported from the folder of a killed node, which then starts and reads from its local copy', async () => {
    node.signal('SIGKILL')
    await node.ended()
    const folder = join(node.dir, 'elsewhere')
    await cp(join(node.dir, 'work', 'copy'), folder, { recursive: true })
    expect((await troop('config', 'export', '--copy-dir', folder)).stdout).to.equal(
      await readFile(file, 'utf8'),
    )

    await node.launch()
    expect((await gateway('GET /consumers/mira/badges')).body.data).to.have.length(1)
    const { stdout, stderr } = await troop('config', 'export')
    expect(stdout).to.equal(exportBefore)
    expect(stderr).to.include(`local copy, at change ${position}`)
  })

  it('is restored by an import under traffic, with every row, id, key and password', async () => {
    const traffic = new Traffic(node, ['/key-auth?apikey=brief'])
    await server.start()
    await node.logged(/the start from the local copy is completed/)
    await eventually(async () => expect((await gateway('GET /health')).body.copy).to.equal('complete'))
    const neighbour = await server.database()
    await neighbour.query(`drop database ${lost.database} with (force)`)
    await neighbour.query(`create database ${lost.database}`)
    expect((await gateway('GET /routes/shop')).headers.get(copyHeader)).not.to.equal(null)

    const imported = await troop('config', 'import', file)
    expect(imported.code, imported.stdout).to.equal(0)
    expect(await readRows(lost)).to.eql(rowsBefore)
    const identity = await lost.query('select from cluster, datastore_identity')
    expect(identity, 'the next node to start must find the key that the others use').to.have.length(1)
    await untilAllNodesCounted([node], writer)
    expect((await gateway('PATCH /routes/shop', {})).headers.get('x-troop-applied')).to.equal('1/1')
    expect((await traffic.stop()).get('/key-auth?apikey=brief')).to.have.all.keys('200')

    const login = { Authorization: `Basic ${btoa(`mira:${marker}`)}` }
    const requests = {
      '/key-auth': { apikey: '$KEY' },
      '/basic-auth': login,
      '/badges': { Badge: 'gold' },
      '/v1': login,
    }
    for (const [path, headers] of Object.entries(requests)) {
      expect((await node.call(path, { headers })).status, path).to.equal(200)
      expect((await node.call(path)).status, path).to.equal(401)
    }
    expect((await gateway('GET /config')).body.config).to.equal(exportBefore)
    await eventually(async () => expect((await gateway('GET /health')).body.copy).to.equal('complete'))
    expect(node.output).to.not.include('has lost changes')
  })
})

/** An import sets the time of the last update, and keeps the time of expiry to the second. */
async function readRows({ host, port, user, password, database: name }: DatastoreAddress): Promise<unknown> {
  const database = new Database({ ...plainDatabase, host, port, user, password, database: name }, parts)
  const store = new PostgresStore(database)
  const rows: Record<string, unknown> = {}
  for (const name of tables) {
    const stored = await store.listById({ name, fields: {}, lookups: [] }, { after: null, size: 1000 })
    rows[name] = stored.map(({ updated_at: _, expires_at, ...row }) => ({
      ...row,
      expiry: expires_at && Math.round(Number(expires_at) / 1000),
    }))
  }
  await database.stop()
  return rows
}
