import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { ConnectionOptions } from 'node:tls'
import { expect } from 'chai'
import pg from 'pg'
import { listCandidates, primaryOf, replicaOf } from '../../../../src/datastore/postgres/destination.ts'
import { hideVariables } from '../../../../src/datastore/postgres/session.ts'
import { plainDatabase } from '../../../support/permissive-options.ts'

describe('the connection options for a Postgres server', () => {
  const settings = { ...plainDatabase, host: 'primary', port: 5432, user: 'troop', database: 'troop' }
  let dir: string

  before(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-destination-'))
    for (const name of ['own', 'primary']) await writeFile(join(dir, name), name)
  })
  after(() => rm(dir, { recursive: true }))

  function protectionOf(ssl: boolean | ConnectionOptions): string {
    if (ssl === false) return 'plain'
    const { rejectUnauthorized = true, checkServerIdentity, ca = 'public' } = ssl === true ? {} : ssl
    if (!rejectUnauthorized) return 'unverified'
    return `${checkServerIdentity ? 'chain' : 'chain and name'} by ${ca}`
  }

  /** Version 0.2.0 hands the URL to `pg` in this way. */
  function clientOfPg(connectionString: string, ssl: false | ConnectionOptions): pg.Client {
    using _hidden = hideVariables()
    return new pg.Client({ connectionString, ssl })
  }

  it('use TLS for a replica as the pg package does, unless the primary has a URL', async () => {
    const modes = [
      '',
      'disable',
      'allow',
      'prefer',
      'require',
      'verify-ca',
      'verify-full',
      'no-verify',
      'other',
    ]
    const others = [
      '',
      'ssl=0',
      'ssl=1',
      'ssl=true',
      'ssl=no-verify',
      'sslrootcert=CA',
      'ssl=0&sslrootcert=CA',
    ]
    const queries = [
      ...modes.flatMap((mode) => others.map((other) => `sslmode=${mode}&${other}`)),
      ...modes.map((mode) => `sslmode=${mode}&uselibpqcompat=true&sslrootcert=CA`),
      'sslmode=require&uselibpqcompat=true',
      'sslnegotiation=direct',
    ]
    for (const ssl of [false, { rejectUnauthorized: true }, { rejectUnauthorized: false }] as const) {
      for (const query of queries) {
        const url = `postgres://replica/troop?${query.replace('CA', join(dir, 'own'))}`
        const options = { ...settings, ssl, authorityPath: join(dir, 'primary') }
        const routes = (await listCandidates(replicaOf(options, url))).flat()
        const expected = protectionOf(clientOfPg(url, ssl && { ...ssl, ca: 'primary' }).ssl)
        expect(
          routes.map((route) => protectionOf(route.ssl)),
          query,
        ).to.deep.equal([expected])
      }
    }
  })

  it('connect to the replica that the pg package finds in a URL', async () => {
    for (const url of [
      'postgres://me:pw@db:5/app#note',
      'postgres://me@corp:p@w@[::1]:5/app',
      'postgres://me:pw@db:5/app?user=&password=&host=&port=',
      'postgres://me:pw@db/app?target_session_attrs=read-write&pgbouncer=true&keepalives=0',
      'postgres:///app?host=/run/pg&user=me@corp&password=a+b%2B',
      'postgres://me:pw@%2Frun%2Fpg/my%20app',
    ]) {
      const { host, port, user, password, database } = clientOfPg(url, false)
      const [route] = (await listCandidates(replicaOf(settings, url))).flat()
      expect(route, url).to.include({ host, port, user, password, database, role: 'any' })
    }
    expect(replicaOf(settings, 'postgres://db:5?user=me@corp')).to.include({ user: 'me@corp' })
    expect(() => replicaOf(settings, 'postgres://db?port=none')).not.to.throw()
  })

  it('use TLS for a replica as libpq does if the primary has a URL', async () => {
    const options = { ...settings, url: 'postgres://primary' }
    const routes = await listCandidates(replicaOf(options, 'postgres://replica?sslmode=prefer'))
    expect(routes.flat().map(({ ssl }) => protectionOf(ssl))).to.deep.equal(['unverified', 'plain'])
  })

  it("all have TLS if the URL asks for direct TLS or for the system's CA certificates", async () => {
    for (const [query, protection] of Object.entries({
      'sslnegotiation=direct': 'unverified',
      'sslrootcert=system': 'chain and name by public',
      'sslrootcert=system&sslmode=prefer': 'chain and name by public',
    })) {
      const routes = await listCandidates(primaryOf({ ...settings, url: `postgres://db?${query}` }))
      expect(
        routes.flat().map(({ ssl }) => protectionOf(ssl)),
        query,
      ).to.deep.equal([protection])
    }
  })
})
