import { expect } from 'chai'
import { parsePostgresUrl, parseReplicaUrl } from '../../../../src/base/net/postgres-url.ts'

describe('a connection string of libpq', () => {
  const servers = (text: string) => parsePostgresUrl(text).servers.map(({ host, port }) => [host, port])

  it('lists hosts with their ports', () => {
    expect(servers('postgres://a:1,[::1]:2,b/db')).to.deep.equal([
      ['a', 1],
      ['::1', 2],
      ['b', undefined],
    ])
    expect(servers('host=a,b port=7')).to.deep.equal([
      ['a', 7],
      ['b', 7],
    ])
    expect(servers('postgresql://%2Frun%2Fpg/db')).to.deep.equal([['/run/pg', undefined]])
    expect(servers('postgres://ignored/db?host=/run/pg&port=7')).to.deep.equal([['/run/pg', 7]])
    expect(servers('postgres://')).to.deep.equal([[undefined, undefined]])
  })

  it('is parsed the same way as a URL and as key=value pairs', () => {
    const uri =
      "postgres://me%40corp:p%2F%20'w+d@db:5/my%20db?sslmode=require&options=-c%20a%3Db&connect_timeout=4"
    const pairs = String.raw`user=me@corp password='p/ \'w+d' host = db port=5 dbname=my\ db sslmode=require options='-c a=b' connect_timeout=4`
    for (const text of [uri, pairs]) {
      expect(parsePostgresUrl(text)).to.deep.equal({
        user: 'me@corp',
        password: "p/ 'w+d",
        dbname: 'my db',
        servers: [{ host: 'db', port: 5 }],
        sslmode: 'require',
        options: '-c a=b',
        connectTimeoutMs: 4000,
      })
    }
  })

  it('does not mistake an @ in a parameter for the end of the credentials', () => {
    for (const login of ['', 'me@', 'me:pw@', 'me:p@w@', 'me:p?w@']) {
      const url = parsePostgresUrl(`postgres://${login}db?user=me@corp`)
      expect([url.servers[0]?.host, url.user], login).to.deep.equal(['db', 'me@corp'])
    }
  })

  it('is rejected with a reason that repeats nothing of the password', () => {
    for (const [text, reason] of Object.entries({
      'postgres://me:hush/hush@db/x': 'encode / in a password as %2F',
      'postgres://me:12/hush@db/x': 'encode / in a password as %2F',
      'postgres://me:a@hush/hush@db/x': 'encode / in a password as %2F',
      'postgres://me:100%hush@db/x': 'encode a literal % as %25',
      'postgres://me:hush@::1/x': 'write IPv6 addresses as [::1]:5432',
      'postgres://me:hush': 'has a port that is not a number',
      'postgres://db?sslmode=hush': 'sslmode that is not one of disable, allow',
      'postgres://db?pgbouncer=true': 'the parameter pgbouncer that Troop does not support',
      'postgres://db?gssencmode=require': 'the parameter gssencmode with a value that',
      'host=a,b,c port=1,2': 'has 2 ports for 3 hosts',
      'host=db password=hush hush': 'must be a URL such as',
      "password='hush": 'must be a URL such as',
      'mysql://me:hush@db': 'must be a URL such as',
    })) {
      expect(() => parsePostgresUrl(text), text)
        .to.throw(reason)
        .with.property('message')
        .not.include('hush')
    }
  })

  it('may use the syntax of the pg package if it is for a replica', () => {
    for (const [text, parts] of Object.entries({
      'postgres://me:100%@db?unknown=1&connect_timeout=soon': { password: '100%' },
      'postgres://me:a@b@db?options=-c+a=b#note': { password: 'a@b', options: '-c a=b' },
      'postgres://db?ssl=true': { sslmode: 'verify-full' },
      'postgres://db?ssl=0': { sslmode: 'disable' },
      'postgres://db?sslmode=no-verify': { sslmode: 'require' },
      'postgres://db?sslmode=other&target_session_attrs=other': { sslmode: 'verify-full' },
    })) {
      expect(parseReplicaUrl(text), text).to.include(parts)
    }
  })
})
