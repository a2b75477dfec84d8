// Gives the same connection strings to libpq's psql and to Troop, and compares the sessions that they get.

import { execFile } from 'node:child_process'
import { createPrivateKey } from 'node:crypto'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { type AddressInfo, connect } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { createServer, getCACertificates, setDefaultCACertificates } from 'node:tls'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { sql } from 'kysely'
import { describeError } from '../../src/base/errors.ts'
import { silentLogger } from '../../src/base/logs/logger.ts'
import { Database } from '../../src/datastore/postgres/database.ts'
import { certificate, chain, chainKey, rootCertificate } from '../support/network/certificate.ts'
import { freePort } from '../support/network/free-port.ts'
import { plainDatabase } from '../support/permissive-options.ts'
import { DebianPostgres, requirePostgres } from '../support/programs/debian-postgres.ts'

const session = `select concat_ws(' ', current_user, current_database(), current_setting('port'), current_setting('work_mem'),
  case when inet_server_addr() is null then 'socket' when ssl then 'tls' else 'plain' end, client_dn,
  nullif(nullif(current_setting('application_name'), 'psql'), 'troop')) as session
  from pg_stat_ssl where pid = pg_backend_pid()`

/**
 * Each case lists the words that the session's description must contain. PORT, STANDBY, CLOSED and DIR stand
 * for the values of this run.
 */
const strings: Readonly<Record<string, string>> = {
  'postgres://troop:secret@127.0.0.1:PORT/postgres': 'troop postgres PORT 4MB tls',
  'postgresql://a%40b:p%40%3A%2F%3F%23%25+%20%C3%A4@localhost:PORT/my%20db': 'a@b my db',
  "user=a@b password='p@:/?#%+ ä' host = 127.0.0.1 port=PORT dbname=my\\ db": 'a@b my db',
  'postgres://x:y@localhost:1/z?user=troop&password=secret&port=PORT&dbname=postgres': 'troop postgres',
  'postgres://troop@/postgres?host=DIR&port=PORT&sslmode=require': 'socket',
  'postgres://troop:secret@[::ffff:127.0.0.1]:PORT/postgres': 'PORT',
  'postgres://troop:secret@localhost:CLOSED,localhost:PORT/postgres?connect_timeout=5': 'PORT',
  'postgres://troop:secret@localhost:STANDBY,localhost:PORT/postgres?target_session_attrs=read-write': 'PORT',
  'user=troop password=secret dbname=postgres host=localhost,localhost port=STANDBY,PORT target_session_attrs=primary':
    'PORT',
  'postgres://troop:secret@localhost:STANDBY/postgres?target_session_attrs=read-write': 'refused',
  'URL?application_name=a+b%20c&options=-c%20work_mem%3D7MB': '7MB tls a+b c',
  'URL?sslmode=disable': 'plain',
  'URL?sslmode=allow': 'plain',
  'URL?ssl=true': 'tls',
  'postgres://tls:secret@localhost:PORT/postgres?sslmode=allow': 'tls postgres PORT 4MB tls',
  'postgres://tls:secret@localhost:PORT/postgres?sslmode=disable': 'refused',
  'postgres://plain:secret@localhost:PORT/postgres?sslmode=prefer': '4MB plain',
  'postgres://plain:secret@localhost:PORT/postgres?sslmode=require': 'refused',
  'URL?sslmode=prefer&sslrootcert=DIR/other.pem': 'plain',
  'URL?sslmode=require&sslrootcert=DIR/other.pem': 'refused',
  'URL?sslmode=require&sslrootcert=DIR/root.pem': 'tls',
  'URL?sslmode=verify-ca': 'refused',
  'URL?sslmode=verify-ca&sslrootcert=DIR/other.pem': 'refused',
  'URL?sslmode=verify-ca&sslrootcert=DIR/root.pem&host=::ffff:127.0.0.1': 'tls',
  'URL?sslmode=verify-full&sslrootcert=DIR/root.pem&host=::ffff:127.0.0.1': 'refused',
  'URL?sslmode=verify-full&sslrootcert=DIR/root.pem': 'tls',
  'URL?sslmode=verify-full': 'refused',
  'postgres://localhost@localhost:PORT/postgres?sslcert=DIR/chain.pem&sslkey=DIR/client.key': 'CN=localhost',
  'URL?user=localhost&sslcert=DIR/chain.pem&sslkey=DIR/locked.key&sslpassword=open': 'CN=localhost',
  'URL?user=localhost&sslcert=DIR/chain.pem&sslkey=DIR/locked.key&sslpassword=wrong&sslmode=require':
    'refused',
  'URL?sslrootcert=system&sslmode=verify-full': 'refused',
  'postgres://localhost@localhost:PORT/postgres': 'refused',
  'URL?sslmode=require&channel_binding=require': 'tls',
  'URL?sslmode=disable&channel_binding=require': 'refused',
  'postgres://clear:secret@localhost:PORT/postgres': 'clear',
  'postgres://clear:secret@localhost:PORT/postgres?channel_binding=require': 'refused',
  'postgres://troop@/postgres?host=DIR&port=PORT&channel_binding=require': 'refused',
  'URL?gssencmode=disable&keepalives=1': 'tls',
  'URL?password=wrong': 'refused',
  'URL?sslmode=yes': 'refused',
  'URL?unknown=1': 'refused',
  'URL?application_name=100%': 'refused',
  'URL?connect_timeout=soon': 'refused',
}

describe('a connection string, compared with psql', () => {
  let bin: string
  let primary: DebianPostgres
  let standby: DebianPostgres
  let closed: number

  before(async function () {
    bin = requirePostgres(this)
    primary = await DebianPostgres.primary(bin, [
      'hostnossl all tls all reject',
      'hostssl all plain all reject',
      'hostssl all localhost all cert',
      'host all clear all password',
      'host all all all scram-sha-256',
    ])
    for (const role of ['tls', 'plain', 'localhost', 'clear'])
      await primary.query(`create user ${role} password 'secret'`)
    await primary.query(`create user "a@b" password 'p@:/?#%+ ä'`)
    await primary.query('create database "my db"')
    await writeFile(join(primary.dir, 'other.pem'), certificate)
    await writeFile(join(primary.dir, 'client.key'), chainKey, { mode: 0o600 })
    const encryption = { type: 'pkcs8', format: 'pem', cipher: 'aes-128-cbc', passphrase: 'open' } as const
    await writeFile(join(primary.dir, 'locked.key'), createPrivateKey(chainKey).export(encryption), {
      mode: 0o600,
    })
    standby = await primary.makeStandby()
    closed = await freePort()
  })
  after(() => Promise.all([primary?.remove(), standby?.remove()]))

  const fill = (text: string) =>
    text
      .replace('URL', 'postgres://troop:secret@localhost:PORT/postgres')
      .replaceAll('PORT', String(primary.port))
      .replace('STANDBY', String(standby.port))
      .replace('CLOSED', String(closed))
      .replaceAll('DIR', primary.dir)

  async function byPsql(url: string): Promise<string> {
    const env = { HOME: primary.dir, PGCLIENTENCODING: 'UTF8' }
    const { stdout } = await promisify(execFile)(join(bin, 'psql'), ['-XAtw', '-c', session, '-d', url], {
      env,
    })
    return stdout.trim()
  }

  async function byTroop(url: string, readUrl?: string): Promise<string | undefined> {
    const unused = { host: '127.0.0.1', port: closed, user: 'unused', database: 'unused' }
    const database = new Database(
      { ...plainDatabase, ...unused, ssl: undefined, url, readUrl },
      { logger: silentLogger },
    )
    const query = sql.raw<{ session: string }>(session).execute(database.replica)
    return (await query.finally(() => database.stop())).rows[0]?.session
  }

  for (const [text, words] of Object.entries(strings)) {
    it(`gets the same session: ${text}`, async () => {
      const expected = await byPsql(fill(text)).catch(() => 'refused')
      expect(expected).to.include(fill(words))
      expect(await byTroop(fill(text)).catch(() => 'refused')).to.equal(expected)
    })
  }

  it("trusts Node's CA certificates with sslrootcert=system, and verifies the name", async () => {
    const before = getCACertificates()
    setDefaultCACertificates([rootCertificate])
    try {
      expect(await byTroop(fill('URL?sslrootcert=system'))).to.include('tls')
      const otherName = fill('URL?sslrootcert=system&host=::ffff:127.0.0.1')
      expect(await byTroop(otherName).catch(describeError)).to.include('altnames')
    } finally {
      setDefaultCACertificates(before)
    }
  })

  // Postgres before version 17 cannot do this itself.
  it('begins with the TLS handshake with sslnegotiation=direct', async () => {
    const protocols: unknown[] = []
    const terminator = createServer(
      { cert: chain, key: chainKey, ALPNProtocols: ['postgresql'] },
      (client) => {
        protocols.push(client.alpnProtocol)
        pipeline(client, connect(primary.port, '127.0.0.1'), client, () => {})
      },
    )
    await once(terminator.listen(0, '127.0.0.1'), 'listening')
    const { port } = terminator.address() as AddressInfo
    const url = fill(`URL?port=${port}&sslnegotiation=direct&sslmode=verify-full&sslrootcert=DIR/root.pem`)
    expect(await byTroop(url).finally(() => terminator.close())).to.include('troop postgres')
    expect(protocols).to.deep.equal(['postgresql'])
  })

  it("connects the read replica pool to a standby, with the primary's login and TLS settings", async () => {
    const url = fill('URL?sslmode=verify-full&sslrootcert=DIR/root.pem')
    for (const role of ['standby', 'read-only', 'prefer-standby']) {
      const readUrl = fill(`postgres://localhost:PORT,localhost:STANDBY?target_session_attrs=${role}`)
      expect(await byTroop(url, readUrl)).to.equal(fill('troop postgres STANDBY 4MB tls'))
    }
    const alone = fill('postgres://localhost:PORT?target_session_attrs=prefer-standby')
    expect(await byTroop(url, alone)).to.equal(fill('troop postgres PORT 4MB tls'))
  })
})
