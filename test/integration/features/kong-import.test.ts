// The rows that an import takes from Kong's tables, and the conditions under which a node imports
// automatically at startup.

import { mkdir, mkdtempDisposable, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { PostgresIdentity } from '../../../src/cluster/membership/postgres-identity.ts'
import { PostgresRegistry } from '../../../src/cluster/membership/postgres-registry.ts'
import { Database } from '../../../src/datastore/postgres/database.ts'
import { noteExpectation, readExpectations } from '../../../src/datastore/postgres/notes.ts'
import { waitForNodes } from '../../../src/features/kong-import/confirmation.ts'
import { importIfDue } from '../../../src/features/kong-import/kong-tables.ts'
import { readKong, type Transfer, transferKong } from '../../../src/features/kong-import/transfer.ts'
import { isSecret } from '../../../src/model/tables/secret-hash.ts'
import { approveDatastore, migrateDatastore } from '../../../src/node/host/datastore.ts'
import { loadPlugins } from '../../../src/node/host/plugins.ts'
import type { Config } from '../../../src/settings/config.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { countImports, type KongVersion, kongDatabase } from '../../support/node/kong-database.ts'
import { fillKong, insertKongRows, kongConfigs, kongId } from '../../support/node/kong-rows.ts'
import { plainDatabase } from '../../support/permissive-options.ts'

const services = { clock: systemClock, random: systemRandom, logger: silentLogger }
const config = { 'proxy.upstream_verify': true, vault_env_prefix: '' }
const options = { plugins: [], config, services, report: () => {} }

describe("the import of Kong's tables @slow", () => {
  let releases: AsyncDisposableStack
  beforeEach(() => {
    releases = new AsyncDisposableStack()
  })
  afterEach(() => releases.disposeAsync())

  async function filledKong(version: KongVersion = '3.9', consumers = 2): Promise<TestDatabase> {
    const kong = releases.adopt(await kongDatabase(version), (made) => made.drop())
    await fillKong(kong, version, 'http://127.0.0.1:9', consumers)
    return kong
  }

  function connect(test: TestDatabase): Database {
    const patient = { ...plainDatabase, ...test, connectTimeoutMs: 60_000, queryTimeoutMs: 60_000 }
    return releases.adopt(new Database(patient, { ...services, needed: () => new Map() }), (made) =>
      made.stop(),
    )
  }

  async function gatewayFor(kong: TestDatabase) {
    const test = releases.adopt(await testDatabase(), (made) => made.drop())
    const database = connect(test)
    const findings: string[] = []
    const transfer: Transfer = {
      ...options,
      source: { options: { ...plainDatabase, ...kong, connectTimeoutMs: 60_000 } },
      onFinding: ({ severity, text }) => findings.push(`${severity} ${text}`),
    }
    const rowOf = async (table: string, name = table) =>
      (await test.query(`select to_jsonb(t) from gateway_${table} t where id = $1`, [kongId(name)]))[0]
        ?.to_jsonb
    return { test, database, findings, transfer, rowOf, run: () => transferKong(database, transfer) }
  }

  /** Returns the shipped plugins, and one in Lua with the name `own`. */
  async function withLuaPlugin(fields: string, access = '') {
    const folder = join(releases.use(await mkdtempDisposable(join(tmpdir(), 'troop-'))).path, 'own')
    await mkdir(folder)
    await writeFile(
      join(folder, 'schema.lua'),
      `return { name = "own", fields = { { config = { type = "record", fields = { ${fields} } } } } }`,
    )
    await writeFile(
      join(folder, 'handler.lua'),
      `return { PRIORITY = 1, VERSION = "1", access = function() ${access} end }`,
    )
    return loadPlugins([folder], undefined)
  }

  for (const version of ['3.4', '3.9'] as const) {
    it(`imports each entity and plugin of ${version} with its id, timestamps and hashes, and no expired row`, async () => {
      const { run, rowOf, findings } = await gatewayFor(await filledKong(version))
      const { counts } = (await run().catch((error) => expect.fail([error, ...findings].join('\n')))).value
      const plugins = Object.keys(kongConfigs[version]).length
      expect(Object.fromEntries(counts)).to.include({
        vaults: 1,
        plugins,
        keyauth_credentials: 2,
        oauth2_tokens: 2,
      })
      expect(counts.size).to.equal(20)
      expect(await rowOf('consumers')).to.deep.include({
        username: 'Zoë',
        tags: ['a', 'b'],
        created_at: 1_577_934_245,
        updated_at: 1_609_459_200,
      })
      expect((await rowOf('plugins', 'rate-limiting')).config.redis).to.include({ port: 6380 })
      expect((await rowOf('plugins', 'oauth2')).config).to.include({ provision_key: 'provision' })
      expect(await rowOf('oauth2_tokens', 'user-0')).to.include({ expires_at: Date.UTC(2100, 0) })
      expect(await isSecret('app-secret', (await rowOf('oauth2_credentials')).client_secret)).to.equal(true)
      expect(findings.join()).to.include('warn sessions: not imported')
      expect(await run().catch(({ code }) => code)).to.equal('gateway-not-empty')
    })
  }

  it("updates the query planner's statistics for large tables", async () => {
    const { run, test } = await gatewayFor(await filledKong('3.9', 1000))
    await test.query('alter table gateway_keyauth_credentials set (autovacuum_enabled = off)')
    await run()
    const analyzed = `select n_distinct from pg_stats
      where tablename = 'gateway_keyauth_credentials' and attname = 'consumer'`
    expect(await test.query(analyzed)).to.deep.equal([{ n_distinct: -1 }])
  })

  it('rejects an ai-proxy that needs format translation, and suggests a workaround', async () => {
    const kong = await filledKong()
    const model = '{"provider": "mistral", "options": {"mistral_format": "ollama"}}'
    await kong.query(
      `update plugins set config = jsonb_set(config, '{model}', '${model}') where name = 'ai-proxy'`,
    )
    const { transfer, findings } = await gatewayFor(kong)
    expect(await readKong(transfer)).to.include({ errors: 1 })
    expect(findings.join('\n')).to.match(
      /\(ai-proxy\).*the ollama format: set model.options.mistral_format to openai/,
    )
  })

  it("imports an ai-proxy for Ollama's own API with its OpenAI-compatible endpoint", async () => {
    const kong = await filledKong()
    const options = { llama2_format: 'ollama', upstream_url: 'http://ollama:11434/api/chat' }
    const model = JSON.stringify({ provider: 'llama2', options })
    await kong.query(
      `update plugins set config = jsonb_set(config, '{model}', '${model}') where name = 'ai-proxy'`,
    )
    const { run, rowOf, findings } = await gatewayFor(kong)
    await run()
    expect(findings.join('\n')).to.match(/^warn .*\(ai-proxy\).*Ollama's OpenAI-compatible API/m)
    expect((await rowOf('plugins', 'ai-proxy')).config.model.options).to.include({
      llama2_format: 'openai',
      upstream_url: 'http://ollama:11434/v1/chat/completions',
    })
  })

  it('imports the standby targets of Kong 3.12', async () => {
    const kong = await filledKong()
    await kong.query('alter table targets add failover boolean default true')
    const { run, rowOf } = await gatewayFor(kong)
    await run()
    expect(await rowOf('targets')).to.include({ failover: true })
  })

  it('imports any declared entity in several batches, ignores the tables of other programs, and reports unresponsive nodes', async () => {
    const kong = await filledKong()
    await kong.query(`create table konga_users as select 1 as id;
      create table mtls_auth_credentials as select gen_random_uuid() as id,
        '${kongId('consumers')}'::uuid as consumer_id, 'name-' || n as subject_name from generate_series(1, 1001) n`)
    const { run, test, database } = await gatewayFor(kong)
    await test.query(`insert into nodes (name, cluster_listening_address, status, ttl_on_failure, version)
      select unnest('{silent,awake}'::text[]), '127.0.0.1:9', 'alive', 3600, '99.0.0'`)
    const committed = await run()
    expect(await test.query('select from gateway_mtls_auth_credentials')).to.have.length(1001)
    await test.query(`update nodes set applied = ${committed.stamp.position} where name = 'awake'`)
    expect(await waitForNodes(database, committed, systemClock, 0)).to.deep.equal(['silent'])
  })

  it('waits for a control plane that registers again and for the data plane that it sponsors, but for no other new node', async () => {
    const { run, test, database } = await gatewayFor(await filledKong())
    const registry = new PostgresRegistry(database)
    const node = { address: '127.0.0.1:9', version: '99.0.0', ttlSeconds: 3600, refusesAfterMs: null }
    const [sponsor, dataPlane] = ['sponsor', 'edge_data-plane_1']
    const former = await registry.register({ ...node, name: sponsor }, undefined)
    const committed = await run()
    const missing = () => waitForNodes(database, committed, systemClock, 0)
    const confirm = (name: string) =>
      test.query(`update nodes set applied = ${committed.stamp.position} where name = '${name}'`)
    await registry.register({ ...node, name: sponsor }, former)
    await registry.register({ ...node, name: 'newcomer' }, undefined)
    expect(await missing()).to.deep.equal([sponsor])
    await registry.register({ ...node, name: dataPlane }, undefined)
    await confirm(sponsor)
    expect(await missing()).to.deep.equal([dataPlane])
    await confirm(dataPlane)
    expect(await missing()).to.deep.equal([])
  })

  it('imports the consumer groups of Kong Enterprise, but none of its developers', async () => {
    const kong = await filledKong()
    const [consumer, consumer_group] = ['consumers', 'gold'].map((name) => kongId(name))
    await kong.query(`alter table consumers add username_lower text default 'name', add type int default 0;
      create table rbac_roles as select id as ws_id, 'admin' as name from workspaces;
      create table consumer_groups as select '${consumer_group}'::uuid as id, 'gold' as name, now() as updated_at;
      create table consumer_group_consumers as select now() as created_at, now() as updated_at, 'key' as cache_key,
        id as consumer_group_id, '${consumer}'::uuid as consumer_id from consumer_groups;
      alter table plugins add consumer_group_id uuid;
      update plugins set consumer_id = null, consumer_group_id = '${consumer_group}' where name = 'rate-limiting';
      update consumers set type = 1 where id = '${consumer}'`)
    const { run, rowOf, findings, test } = await gatewayFor(kong)
    await run().catch(String)
    expect(findings.filter((text) => text.startsWith('error'))).to.deep.equal([
      `error consumers ${consumer} (Zoë): type: unknown field`,
    ])

    await kong.query('update consumers set type = 0')
    await run()
    expect(await rowOf('plugins', 'rate-limiting')).to.include({ consumer_group })
    const members = await test.query('select consumer, consumer_group from gateway_consumer_group_consumers')
    expect(members).to.deep.equal([{ consumer, consumer_group }])
  })

  it('warns in a dry run of the problems that requests would run into, and shows no secret', async () => {
    const kong = await filledKong()
    const plugins = await withLuaPlugin('', 'require("resty.openidc").authenticate()')
    const { transfer, findings } = await gatewayFor(kong)
    await readKong({ ...transfer, plugins })
    const usual = findings.splice(0).filter((text) => text.startsWith('warn'))
    await kong.query(`update plugins set name = 'own' where name = 'cors';
      update plugins set config = '{"secret": "$HIDDEN"}' where name = 'session';
      update services set protocol = 'https';
      insert into services (id, host, protocol, tls_verify) values (gen_random_uuid(), 'pool', 'https', true);
      update jwt_secrets set secret = '\${HIDDEN}';
      update hmacauth_credentials set secret = '{vault://own/absent}'`)
    expect(await readKong({ ...transfer, plugins })).to.include({ errors: 0, warnings: usual.length + 5 })
    expect(findings.splice(0).join('\n'))
      .to.match(/\(own\).*handler.lua:1: Troop does not support the module resty.openidc/)
      .and.include('services (shop): tls_verify is not set')
      .and.match(/plugins \(.*own on route .*runs without nginx/)
      .and.match(/jwt_secrets .*secret: it is an unfilled placeholder/)
      .and.include('(session) on route others: config.secret: this looks like a placeholder')
      .and.match(/OWN_ABSENT.*will be rejected/)
      .and.not.include('HIDDEN')

    await kong.query(`update plugins set enabled = false where name = 'own'`)
    await readKong({ ...transfer, plugins, config: { ...config, 'proxy.upstream_verify': false } })
    expect(findings.join()).not.to.match(/tls_verify|openidc/)
  })

  it('warns in a dry run of aws-lambda with TLS to a custom host', async () => {
    const kong = await filledKong()
    const { transfer, findings } = await gatewayFor(kong)
    for (const [fields, warns] of [
      [{ host: 'lambda.internal' }, true],
      [{ host: 'lambda.internal', disable_https: true }, false],
      [{ host: 'lambda.eu-west-1.amazonaws.com' }, false],
      [{}, false],
    ] as const) {
      const stored = JSON.stringify({ function_name: 'orders', aws_region: 'eu-west-1', ...fields })
      await kong.query(
        `update plugins set name = 'aws-lambda', config = '${stored}' where name in ('cors', 'aws-lambda')`,
      )
      expect(await readKong(transfer)).to.include({ errors: 0 })
      expect(findings.splice(0).join().includes('config.host: Troop verifies'), stored).to.equal(warns)
    }
  })

  it('drops the fields that the schema of a Lua plugin no longer has, and reports them', async () => {
    const kong = await filledKong()
    const plugins = await withLuaPlugin(`{ rules = { type = "array",
      elements = { type = "record", fields = { { path = { type = "string" } } } } } }`)
    const config = { old: 'HIDDEN', rules: [{ path: '/a', verb: 'GET' }] }
    await insertKongRows(kong, 'plugins', { id: kongId('own'), name: 'own', config })
    const { database, transfer, findings, rowOf } = await gatewayFor(kong)
    await transferKong(database, { ...transfer, plugins })
    expect((await rowOf('plugins', 'own')).config).to.deep.equal({ rules: [{ path: '/a' }] })
    expect(findings.join('\n'))
      .to.include('(own): config.old: not imported')
      .and.match(/config.rules.*verb: not imported/)
      .and.not.include('HIDDEN')
  })

  it("reports the workspace's previous id if a plugin sends it", async () => {
    const kong = await filledKong()
    const [former] = await kong.query('select id from workspaces')
    const { transfer, findings } = await gatewayFor(kong)
    await readKong(transfer)
    expect(findings.splice(0).join()).to.include(`note workspaces: the id changes from ${former?.id}`)
    await kong.query(`update plugins set enabled = false where name <> 'cors'`)
    await readKong(transfer)
    expect(findings.join()).not.to.include('workspaces')
  })

  it('reads a time without a zone as UTC', async () => {
    releases.adopt(process.env.TZ, (zone) => {
      if (zone === undefined) delete process.env.TZ
      else process.env.TZ = zone
    })
    process.env.TZ = 'Asia/Tokyo'
    const kong = await filledKong()
    await kong.query(`alter table consumers alter created_at type timestamp using '2020-01-01'`)
    const { run, rowOf } = await gatewayFor(kong)
    await run()
    expect(await rowOf('consumers')).to.include({ created_at: Date.UTC(2020, 0) / 1000 })
  })

  it('warns in a dry run of entities that cannot work', async () => {
    const kong = await filledKong()
    await kong.query(`update services set protocol = 'http', host = 'shop.test', port = 443;
      insert into routes (id, name, protocols, destinations)
        values (gen_random_uuid(), 'db', '{tcp}', array['{"port": 9000}'::jsonb])`)
    const { transfer, findings } = await gatewayFor(kong)
    expect(await readKong(transfer), findings.join()).to.include({ errors: 0 })
    expect(findings.join('\n'))
      .to.match(/\(shop\): port: .*set the protocol to https/)
      .and.match(/\(db\): protocols: .*add "0.0.0.0:9000" to stream_listen/)
  })

  it('warns of expired certificates, and of the tables of Kong Enterprise that are not imported', async () => {
    const kong = await filledKong()
    const tables = ['keyring_meta', 'event_hooks', 'rl_counters']
    for (const table of tables)
      await kong.query(`create table ${table} as select id as ws_id from workspaces`)
    const { transfer, findings } = await gatewayFor(kong)
    const clock = new ManualClock()
    clock.advance(Date.UTC(9000, 0))
    expect(await readKong({ ...transfer, services: { ...services, clock } })).to.include({ errors: 0 })
    for (const table of tables)
      expect(findings.join()).to.include(
        `${table === 'rl_counters' ? 'note' : 'warn'} ${table}: not imported`,
      )
    expect(findings.filter((text) => /^warn certificates .*expired/.test(text))).to.have.length(1)
    expect(findings.join('\n')).to.match(/^warn ca_certificates .*it has expired/m)
  })

  it("reports the values that Kong's keyring has encrypted, and uses none of them as a caller's secret", async () => {
    const kong = await filledKong()
    await kong.query(`update jwt_secrets set secret = '$ke$1$-id-00-00';
      update plugins set config = config || '{"key": "$ke$1$-id-00-00"}' where name = 'loggly'`)
    const { transfer, findings } = await gatewayFor(kong)
    await readKong(transfer)
    expect(findings.join('\n'))
      .to.match(/^error jwt_secrets .* secret: Kong's keyring/m)
      .and.match(/^warn plugins .* config.key: Kong's keyring/m)
      .and.not.include('$ke$')
  })

  it('reads the leftovers of older versions as Kong does, also before the migrations are finished', async () => {
    const kong = await filledKong()
    await kong.query(`update schema_meta set executed = '{015_270_to_280}', pending = '{016_280_to_300}';
      update consumers set custom_id = '';
      update plugins set config = '{"anonymous": "", "key_names": []}' where name = 'key-auth';
      update plugins set config = config || '{"functions": {}}' where name = 'pre-function';
      update plugins set config = config || '{"functions": ["return"]}' where name = 'post-function';
      update jwt_secrets set secret = ''`)
    const { run, rowOf, findings } = await gatewayFor(kong)
    expect(await run().catch(String)).to.include('because of 2 errors')
    expect(findings.join())
      .to.include('(post-function) on route others: config.functions')
      .and.include('secret: length')

    await kong.query(`delete from jwt_secrets;
      update plugins set config = config || '{"functions": []}' where name = 'post-function'`)
    await run()
    expect((await rowOf('plugins', 'key-auth')).config).to.deep.include({ anonymous: null, key_names: [] })
    expect(await rowOf('consumers')).to.include({ custom_id: null })
  })

  it('imports nothing if there are blockers, and lists all of them without secrets', async () => {
    const kong = await filledKong()
    const { run, rowOf, findings } = await gatewayFor(kong)
    await kong.query(`update keyauth_credentials set key = 'twice'`)
    expect(await run().catch(String))
      .to.include('has the same key')
      .and.not.include('twice')

    await insertKongRows(kong, 'plugins', { id: kongId('own'), name: 'own-auth', config: {} })
    for (const table of ['filter_chains', 'workspaces'])
      await insertKongRows(kong, table, { id: kongId('a') })
    await kong.query(`alter table plugins add ordering jsonb; update plugins set ordering = '{"after": {"access": ["cors"]}}' where name = 'acl';
      update oauth2_credentials set client_secret = '$2b$12$bcrypt'`)
    expect(await run().catch(String)).to.include('because of 5 errors')
    expect(findings.filter((text) => text.startsWith('error'))).to.have.members([
      'error workspaces: Kong has 2, and Troop cannot keep them separate',
      'error filter_chains: the table has rows, and this gateway has no such entity',
      `error plugins ${kongId('own')} (own-auth): this gateway does not have the plugin`,
      `error plugins ${kongId('acl')} (acl) on route others: ordering: unknown field`,
      `error oauth2_credentials ${kongId('oauth2_credentials')} (app): client_secret: Troop cannot verify this hash`,
    ])
    expect(await rowOf('services')).to.equal(undefined)
  })

  it('imports at startup after a bootstrap and after a rejected import, unless one of its conditions fails', async () => {
    const kong = await filledKong()
    const database = connect(kong)
    await migrateDatastore(database, [], services, () => {})
    const lines: string[] = []
    const start = async (settings: Partial<Config> = {}, node = database) => {
      await importIfDue(node, { kong_env: true, kong_import: true, apply: [], ...settings } as Config, {
        ...options,
        report: (line) => lines.push(line),
      })
      return countImports(kong)
    }
    for (const settings of [{ kong_env: false }, { kong_import: false }, { apply: ['kong.yml'] }])
      expect(await start(settings), JSON.stringify(settings)).to.equal(0)

    const withCopy = connect(kong)
    withCopy.gate.attach({
      heldCluster: async () => 'former',
      onRestored: () => {},
      onKeyMissing: async () => {},
    })
    expect(await start({}, withCopy).catch(({ condition }) => condition)).to.equal('other-cluster')
    await approveDatastore(database)
    expect(await start({}, withCopy), 'agreed to be empty').to.equal(0)
    await kong.query('drop sequence troop_beside_public.troop_may_be_empty')

    await new PostgresIdentity(database).separate('secret')
    await noteExpectation(database.primary, 'other-cluster')
    expect(await start(), 'other nodes hold a newer configuration').to.equal(0)
    await kong.query(
      `delete from troop_beside_public.datastore_notes; update schema_meta set executed = '{015_270_to_280}'`,
    )
    expect(await start(), 'Kong 2.8').to.equal(0)
    expect(await readExpectations(database.primary)).to.deep.equal(['import-refused'])

    await kong.query(
      `update schema_meta set executed = '{016_280_to_300}'; update plugins set name = 'own' where name = 'cors'`,
    )
    expect(await start(), 'a plugin is missing').to.equal(0)
    expect(lines.at(-1)).to.include('(own) on route others: this gateway does not have the plugin')
    await kong.query(`delete from plugins where name = 'own'`)
    expect([await start(), await start()]).to.deep.equal([1, 1])
  })

  async function besideKong() {
    const kong = await filledKong()
    const database = connect(kong)
    await migrateDatastore(database, [], services, () => {})
    const own = (text: string) =>
      kong.query(`set search_path = troop_beside_public; ${text}; reset search_path`)
    // New tables would delay each start.
    await own(`update migrations_core_gateway set timestamp = '2020-01-01'`)
    /** Returns the number of imports so far, and the warning. */
    const start = async (settings: Partial<Config> = {}) => {
      const config = { kong_env: true, kong_import: true, apply: [], ...settings } as Config
      const warning = await importIfDue(database, config, options)
      return `${await countImports(kong)} ${warning ?? 'silent'}`
    }
    return { kong, database, own, start }
  }

  it('prints each difference that needs action at the first start, and no notes @slow', async () => {
    const { kong, database } = await besideKong()
    await kong.query(`insert into services (id, host, protocol)
      select gen_random_uuid(), 'a.test', 'https' from generate_series(1, 30)`)
    const lines: string[] = []
    const settings = { kong_env: true, kong_import: true, apply: [], ...config } as Partial<Config> as Config
    await importIfDue(database, settings, { ...options, report: (line) => lines.push(line) })
    expect(lines.filter((line) => line.includes('tls_verify is not set'))).to.have.length(1)
    expect(lines.filter((line) => line.includes('https is sent to port 80'))).to.have.length(2)
    expect(lines.join('\n'))
      .to.match(/^Warning: plugins \(session on route \S+\): users must log in again$/m)
      .and.match(/^Note: .*--dry-run" lists all differences/m)
      .and.not.match(/connection headers|counts from zero/)
  })

  const replaceKey = `update keyauth_credentials set key = key || '+' where key like 'key-0%'`

  it('imports a changed Kong database again only if that loses nothing, and warns otherwise', async () => {
    const { kong, own, start } = await besideKong()
    expect([await start(), await start()]).to.deep.equal(['1 silent', '1 silent'])
    await kong.query(replaceKey)
    const warned = /^1 Kong's tables have changed.*--replace/
    expect(await start({ kong_import: false })).to.equal('1 silent')
    expect(await start({ apply: ['kong.yml'] })).to.match(warned)

    await own(`insert into nodes (name, cluster_listening_address, status, ttl_on_failure, version)
      values ('other', '127.0.0.1:9', 'alive', 3600, '99.0.0')`)
    expect(await start(), 'a node runs').to.match(warned)
    await own(`update nodes set status = 'left'; update gateway_acls set "group" = 'own'`)
    expect(await start(), 'the gateway has changed').to.match(warned)
    await own(`update gateway_acls set "group" = 'staff'`)
    await kong.query(`update plugins set name = 'own' where name = 'cors'`)
    expect(await start(), 'a row is refused').to.match(warned)
    await kong.query(`delete from plugins where name = 'own'`)
    expect(await Promise.all([start(), start()])).to.deep.equal(['2 silent', '2 silent'])

    await kong.query('drop table plugins cascade')
    expect(await start(), 'Kong is dropped in part').to.match(/^2 Kong's tables have changed/)
    await kong.query('truncate workspaces, ca_certificates cascade')
    expect(await start(), 'Kong is emptied').to.equal('2 silent')
  })

  it('warns of each kind of change if there is no record of the import, and never imports again', async () => {
    const { kong, database, own, start } = await besideKong()
    const source = { options: database.options }
    const changes = [
      replaceKey,
      'delete from acls',
      `insert into consumers (id, username) values (gen_random_uuid(), 'new')`,
    ]
    for (const [index, change] of changes.entries()) {
      await transferKong(database, { ...options, source, onFinding: () => {}, replaces: 'all' })
      await own(
        `delete from datastore_notes; delete from gateway_jwt_secrets; update gateway_services set retries = 1`,
      )
      expect(await start(), 'only the gateway has changed').to.equal(`${index + 1} silent`)
      await own('delete from datastore_notes')
      await kong.query(change)
      for (const outcome of [await start(), await start()])
        expect(outcome, change).to.include(`${index + 1} Kong's tables have changed`)
    }
  })

  it('leaves alone a gateway that was emptied on purpose, or filled from another database', async () => {
    const { database, own, start } = await besideKong()
    await own(`insert into consumers (username) values ('ann')`)
    await own('delete from consumers')
    expect(await start()).to.equal('0 silent')
    const source = { options: { ...plainDatabase, ...(await filledKong('3.9', 3)) } }
    await transferKong(database, { ...options, source, onFinding: () => {} })
    expect(await start()).to.equal('1 silent')
  })

  it('keeps warning of a rejected import after a script has added a route', async () => {
    const { kong, own, start } = await besideKong()
    await kong.query(`update plugins set name = 'own' where name = 'cors'`)
    await start()
    await own(`insert into apis (name, request_path, upstream_url) values ('a', '/a', 'http://127.0.0.1')`)
    expect(await start()).to.match(/^0 the import from Kong was refused.*--replace/)
  })
})
