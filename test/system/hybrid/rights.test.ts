// What a real control plane lets the holder of a data plane's certificate read and write.
import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import { expect } from 'chai'
import { codeOf } from '../../../src/base/errors.ts'
import { Keyring } from '../../../src/base/keyring.ts'
import { RemoteCalls } from '../../../src/hybrid/remote-calls.ts'
import type { Uplink } from '../../../src/hybrid/uplink.ts'
import { parseLinkSources, readLinkSources } from '../../../src/node/host/link-trust.ts'
import { createUplink } from '../../../src/node/host/uplink-options.ts'
import { loadConfig } from '../../../src/settings/config.ts'
import type { TestDatabase } from '../../support/datastore/postgres.ts'
import { parts } from '../../support/event-log/log.ts'
import { secretsIn } from '../../support/model/secret-search.ts'
import { troopProgram } from '../../support/node/bundle.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { applyToAll, nameOf, RemotePlanes, tracesOf, untilCurrent } from '../../support/node/remote-planes.ts'
import { runProgram } from '../../support/programs/run-program.ts'
import { root } from '../../support/sources.ts'
import { LinkTap } from './link-tap.ts'

/** Only the table of `tickets` is declared as `issued`, which lets data planes write to it. */
const custom_plugins = ['tickets', 'guest-book'].map((name) => join(root, `test/support/plugins/${name}.ts`))
const writable = [
  'gateway_oauth2_authorization_codes',
  'gateway_oauth2_tokens',
  'gateway_sessions',
  'oauth2_authorization_codes',
  'oauth2_tokens',
  'tickets',
]
const accountKey = 'the-key-of-an-acme-account'
const apiKey = 'a-key-that-data-planes-need'

describe('the permissions of a data plane', () => {
  let far: RemotePlanes
  let database: TestDatabase
  let controlPlane: NodeProcess
  let dataPlane: NodeProcess
  const tap = new LinkTap()
  let uplink: Uplink
  let calls: RemoteCalls
  let tables: string[]

  before(async function () {
    far = await RemotePlanes.make(this, 1)
    database = far.planes.group.database
    controlPlane = await far.planes.startControlPlane({ custom_plugins })
    await applyToAll(controlPlane, {
      services: [{ name: 'shop', url: far.upstreamUrl, routes: [{ paths: ['/'] }] }],
      plugins: [{ name: 'key-auth' }],
      consumers: [{ username: 'ada', keyauth_credentials: [{ key: apiKey }] }],
    })
    await database.query(
      `insert into gateway_acme_accounts (id, created_at, api_uri, key) values ($1, 0, 'https://ca.test', $2)`,
      [randomUUID(), accountKey],
    )
    await tap.start(far.planes, controlPlane)
    dataPlane = await far.startDataPlane(tap.port, { custom_plugins })
    await untilCurrent(controlPlane, 2)

    const { config } = await loadConfig({ path: dataPlane.configPath })
    const { trust } = await parseLinkSources(await readLinkSources(config))
    uplink = createUplink(config, trust, parts).uplink
    uplink.start()
    calls = new RemoteCalls(uplink, new Keyring([]))
    const rows = await database.query(
      'select table_name from information_schema.tables where table_schema = current_schema()',
    )
    tables = rows.map(({ table_name }) => table_name).sort()
  })
  after(async () => {
    await uplink?.stop()
    await far?.remove()
    tap.stop()
  })

  /** Returns the tables and views for which `call` is not rejected. */
  async function unrefused(call: (table: string) => Promise<unknown>): Promise<string[]> {
    const found: string[] = []
    for (const table of tables) {
      const isRefused = await call(table).then(
        () => false,
        (error) => codeOf(error) === 'write-refused' || /not allowed to read the table/.test(error.message),
      )
      if (!isRefused) found.push(table)
    }
    return found
  }

  const meshSecret = async () => String((await database.query('select secret from cluster'))[0].secret)

  it('allow writes only to sessions, OAuth tokens and codes, and the `issued` tables of custom plugins', async () => {
    expect(tables).to.include.members([
      'gateway_routes',
      'gateway_acme_accounts',
      'nodes',
      'events',
      'visits',
    ])
    const [row, allowed] = [{ id: randomUUID() }, 'gateway_sessions']
    const writes: Record<string, (table: string) => Promise<unknown>> = {
      insert: (table) => calls.call('rows.insert', [table, row]),
      update: (table) => calls.call('rows.update', [table, row, row, true]),
      remove: (table) => calls.call('rows.remove', [table, row]),
      'exchange from': (table) => calls.call('rows.exchange', [table, row, allowed, row]),
      'exchange to': (table) => calls.call('rows.exchange', [allowed, row, table, row]),
    }
    for (const [name, write] of Object.entries(writes))
      expect(await unrefused(write), name).to.deep.equal(writable)
  })

  it('allow reads only of tables that the event log covers, and of the OAuth codes that it writes', async () => {
    const rows = await database.query(
      `select tgrelid::regclass::text as name from pg_trigger where tgname = 'log_change'`,
    )
    const logged = rows.map(({ name }) => name)
    const reads: Record<string, (table: string) => Promise<unknown>> = {
      scan: (table) => calls.call('store.scan', [[table]]),
      page: (table) => calls.call('store.page', [table, { after: null, size: 100 }]),
      distinct: (table) => calls.call('store.distinct', [table, 'key']),
      find: (table) => calls.call('store.find', [table, table, [['1']], 'primary', []]),
      read: (table) => calls.call('rows.read', [table, {}]),
      suspect: (table) => calls.call('store.suspect', [table, randomUUID()]),
      suspects: (table) => calls.call('store.suspects', [[[table, { columns: ['key'], texts: ['the'] }]]]),
    }
    for (const [name, read] of Object.entries(reads)) {
      const readable = await unrefused(read)
      expect(readable, name).to.include('gateway_routes')
      expect(
        readable.filter((table) => !logged.includes(table) && !writable.includes(table)),
        name,
      ).to.deep.equal([])
    }
  })

  it('do not allow it to register, change or remove the row of a control plane', async () => {
    const name = await nameOf(controlPlane)
    const identity = { name, address: '', version: '99.0.0', ttlSeconds: 60, refusesAfterMs: null }
    const attempts = [
      () => calls.call('node.register', [identity, null]),
      () => calls.call('node.heartbeat', [name, 1, 1]),
      () => calls.call('node.leave', [name, 1, 'left']),
      () => calls.call('node.force-leave', [name]),
    ]
    for (const attempt of attempts)
      expect(await attempt().catch(String)).to.include('expected the name of a data plane')
  })

  it('reveal neither the mesh secret nor the Postgres login, even in a rotation or an outage', async () => {
    const secrets = [await meshSecret(), database.password, database.database, accountKey]
    await runProgram(process.execPath, troopProgram, 'cluster', 'rotate-key', '-c', controlPlane.configPath)
    secrets.push(await meshSecret())
    expect(secrets.at(-1)).not.to.equal(secrets[0])
    await calls.call('node.heartbeat', [await nameOf(dataPlane), 0, 0])
    await calls.call('log.search', [{ after: -1, size: 1000 }])

    const from = dataPlane.output.length
    await database.query('drop schema public cascade')
    await dataPlane.logged(/datastore/, from)

    expect(secretsIn(tap.delivered, [apiKey, ...secrets])).to.deep.equal([apiKey])
    expect(secretsIn(await tracesOf(dataPlane), [apiKey, ...secrets])).to.deep.equal([apiKey])
  })
})
