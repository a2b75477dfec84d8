// Writes a secret into every masked field by every way, and searches all that Postgres and the nodes keep.
//
// It also runs the commands of docs/reference/erasure.md. If it fails for a new field, add a value for that
// field to marked-entities.ts.
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { isObject, type Json } from '../../../src/base/json.ts'
import { Keyring } from '../../../src/base/keyring.ts'
import { decryptRow } from '../../../src/base/sealed-row.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import type { TestDatabase } from '../../support/datastore/postgres.ts'
import { openDatabase } from '../../support/event-log/log.ts'
import { erasureStep } from '../../support/manual/erasure-steps.ts'
import { marker } from '../../support/model/marked-secrets.ts'
import type { MaskedField } from '../../support/model/masked-fields.ts'
import { testKey } from '../../support/node/keyring.ts'
import { storedMaskedFields } from './marked-entities.ts'
import {
  markers,
  sendRejectedWrites,
  writeAsAcme,
  writeAsKong,
  writeByApi,
  writeByFiles,
  writeByTraffic,
} from './marked-writes.ts'
import { SearchedCluster, schema } from './searched-cluster.ts'

const key = testKey('first')
const everyPlace = ['dump', 'files', 'WAL', 'log of Postgres', 'working_dir 0', 'working_dir 1']

describe('secrets with a keyring from the start', () => {
  let cluster: SearchedCluster

  before(async function () {
    cluster = await SearchedCluster.make(this)
  })
  after(() => cluster?.remove())

  it('are in no dump, file, WAL or log of Postgres, and in no working directory or log of a node', async () => {
    const secrets = await writeSecrets(cluster, [key.text])
    expect(await cluster.search([...secrets, key.text])).to.deep.equal({})
  })
})

describe('secrets from before the keyring', () => {
  let cluster: SearchedCluster
  let secrets: string[]

  before(async function () {
    cluster = await SearchedCluster.make(this)
    secrets = await writeSecrets(cluster, [])
  })
  after(() => cluster?.remove())

  it('are found in plaintext in each storage location, however they were written', async () => {
    const finds = await cluster.search(secrets)
    expect(finds).to.have.keys(everyPlace)
    const { refused: _, ...stored } = markers
    for (const place of everyPlace) expect(finds[place], place).to.include.members(Object.values(stored))
    expect(finds['log of Postgres']).to.have.members(secrets)
  })

  it('remain in dumps, files, WAL and logs of Postgres after an activation', async () => {
    for (const node of cluster.nodes) {
      await node.configure({ keyring_keys: [key.text] })
      node.signal('SIGHUP')
      await node.logged(/reloaded/)
    }
    const { status, text } = await cluster.ask('POST /keyring/activate', { key: key.id })
    expect(status, text).to.equal(200)
    await cluster.settled()
    expect(await cluster.search(secrets)).to.include.keys('dump', 'files', 'WAL', 'log of Postgres')
  })

  it("are nowhere after the manual's steps for erasure, and callers still pass", async () => {
    await cluster.query('drop schema public cascade')
    await cluster.psql('gateway', erasureStep(2))
    await cluster.settled()
    await cluster.psql('troop', erasureStep(3))
    await cluster.psql('troop', erasureStep(4))
    for (const { dir } of cluster.nodes)
      await promisify(execFile)('sh', ['-c', erasureStep(5)], { cwd: join(dir, 'work') })
    await cluster.emptyPostgresLog()

    await cluster.settled()
    for (const node of cluster.nodes)
      expect((await node.call('/session', { headers: { apikey: markers.traffic } })).status).to.equal(200)
    expect(await cluster.search(secrets)).to.deep.equal({})
  })
})

/** Starts the nodes, and returns the secrets to search for. */
async function writeSecrets(cluster: SearchedCluster, keyring_keys: string[]): Promise<string[]> {
  const { url } = cluster.upstream
  await writeAsKong(cluster, url)
  // The rows that Kong itself has written are not under test.
  await cluster.psql('troop', erasureStep(4))
  await cluster.emptyPostgresLog()

  const node = await cluster.startNode({ keyring_keys })
  expect((await cluster.ask(`GET /key-auths/${markers.import}`)).status, node.output).to.equal(200)
  await cluster.startNode({ keyring_keys })
  await writeByApi(node, url)
  await writeByFiles(node, url)
  const issued = await writeByTraffic(node, url)
  await sendRejectedWrites(node)
  const database = openDatabase(cluster.address as TestDatabase, { schema, keyringKeys: keyring_keys })
  await writeAsAcme(new PostgresStore(database)).finally(() => database.stop())

  const tables = await cluster.query('select tablename from pg_tables where schemaname = $1', [schema])
  await cluster.psql('gateway', `analyze ${tables.map(({ tablename }) => tablename)}`)
  await cluster.settled()
  const stored = await readSecrets(cluster, new Keyring(keyring_keys))
  return [...new Set([marker, ...Object.values(markers), ...issued, ...stored])]
}

/**
 * Returns the secrets that cannot have the marker, such as private keys, hashes and sessions. It fails if no
 * row has a secret in some masked field.
 */
async function readSecrets(cluster: SearchedCluster, keyring: Keyring): Promise<string[]> {
  const fields: MaskedField[] = [...storedMaskedFields(), { table: 'cluster', path: ['secret'] }]
  const secrets: string[] = []
  for (const [table, ofTable] of Map.groupBy(fields, (field) => field.table)) {
    const rows = (await cluster.query(`select * from ${schema}.${table}`)).map((row) =>
      decryptRow(keyring, table, row),
    )
    for (const { plugin, path } of ofTable) {
      const texts = rows
        .filter(({ name }) => !plugin || name === plugin)
        .flatMap((row) => stringsAt(row, path))
      const found = texts.flatMap((text) => (text.includes(marker) ? marker : longestRun(text)))
      expect(found, `secrets in ${table} ${plugin ?? ''} ${path.join('.')}`).to.not.deep.equal([])
      secrets.push(...found)
    }
  }
  return secrets
}

/** Returns a part that stays the same in JSON and in SQL, if it is too long to occur by chance. */
function longestRun(text: string): string[] {
  // A session also has ids and the name of a table, which are not secrets.
  const rest = text.replace(/"([\da-f-]{36}|gateway_\w+)"/g, '')
  return (rest.match(/[\w+/-]{22,64}/g) ?? []).toSorted((a, b) => b.length - a.length).slice(0, 1)
}

function stringsAt(value: Json, path: readonly string[]): string[] {
  if (Array.isArray(value)) return value.flatMap((element) => stringsAt(element, path))
  if (!isObject(value)) return typeof value === 'string' ? [value] : []
  const [name, ...rest] = path
  return (name === undefined ? Object.values(value) : [value[name] ?? null]).flatMap((member) =>
    stringsAt(member, rest),
  )
}
