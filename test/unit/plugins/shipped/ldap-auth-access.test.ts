// ldap-auth against a mock directory. test/clients/ldap-auth.test.ts runs it against slapd.
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { findCredential } from '../../../../src/plugins/kit/auth/authorization.ts'
import { ldapAuth } from '../../../../src/plugins/shipped/ldap-auth/ldap-auth.ts'
import { MockDirectory } from '../../../support/plugins/mock-directory.ts'
import { requestWith, SocketlessPlugin } from '../../../support/plugins/socketless-plugin.ts'
import { until } from '../../../support/wait.ts'

const refused = '401 Unauthorized'
const unavailable = '503 Credentials cannot be checked, because the directory does not answer'
const base64 = (text: string) => Buffer.from(text).toString('base64')
const header = (pair: string, scheme = 'ldap') => ['Authorization', `${scheme} ${base64(pair)}`]

describe('the access phase of ldap-auth', () => {
  let resources: AsyncDisposableStack
  let directory: MockDirectory
  let plugin: SocketlessPlugin

  beforeEach(async () => {
    resources = new AsyncDisposableStack()
    directory = await startDirectory()
    await open()
  })
  afterEach(() => resources.disposeAsync())

  const startDirectory = async (hasTls = false) =>
    resources.adopt(await new MockDirectory(hasTls).start(), (made) => made.stop())
  const open = () => {
    plugin = resources.adopt(new SocketlessPlugin(ldapAuth), (made) => made.stop())
    return configure()
  }
  const configure = (config: JsonObject = {}) =>
    plugin.configure({
      ldap_host: '127.0.0.1',
      ldap_port: directory.port,
      base_dn: 'dc=test',
      attribute: 'uid',
      ...config,
    })
  const logIn = (pair = 'ann:right') => plugin.outcomeWith(...header(pair))
  const logInMany = (count: number) => Array.from({ length: count }, (_, i) => logIn(`user${i}:right`))

  it('binds as the entry of the user, and passes the name to the service', async () => {
    const request = requestWith(header('a,b:right'))
    expect(await plugin.outcomeOf(request)).equal('passed')
    expect(request.headers.toObject())
      .include({ 'x-credential-identifier': 'a,b' })
      .and.not.property('authorization')
    expect(await logIn('ann:wr:ong\n')).equal(refused)
    expect(directory.binds).deep.equal([
      ['uid=a\\2cb,dc=test', 'right'],
      ['uid=ann,dc=test', 'wr:ong'],
    ])
  })

  it('accepts its scheme in any case and spacing, and sends nothing else to the directory', async () => {
    const pair = base64('anna:right')
    for (const value of [
      `x ldap ${pair}`,
      `ldap ${pair} x`,
      `ldap${pair}`,
      `basic ${pair}`,
      `ldap ${pair}!`,
      'ldap',
    ])
      expect(await plugin.outcomeWith('Authorization', value), value).equal(refused)
    expect([await logIn('ann:'), await logIn(':right'), await plugin.outcomeWith()]).deep.equal([
      refused,
      refused,
      refused,
    ])
    expect(directory.binds).deep.equal([])
    expect(await plugin.outcomeWith('Proxy-Authorization', `  LDAP \t ${pair}  `)).equal('passed')
  })

  it('challenges with header_type, and with LDAP by default', async () => {
    for (const [header_type, challenge] of [
      ['ldap', 'LDAP'],
      [null, 'LDAP'],
      ['Basic', 'Basic'],
    ] as const) {
      await configure({ header_type })
      expect(await plugin.outcomeWith()).equal(refused)
      expect(plugin.refusal?.answer.headers).deep.equal({ 'WWW-Authenticate': challenge })
      expect(await plugin.outcomeWith(...header('ann:right', challenge.toLowerCase()))).equal('passed')
    }
    expect(await logIn()).equal(refused)
  })

  it('hides every password of its scheme from the service, but not from later plugins', async () => {
    plugin.add('consumers', { username: 'guest' })
    await configure({ hide_credentials: true, anonymous: 'guest', header_type: 'Basic' })
    const value = ` BASIC\t${base64('ann:wrong')}`
    const request = requestWith([
      'Proxy-Authorization',
      value,
      'Authorization',
      'Basically x',
      'Authorization',
      value,
    ])
    expect(await plugin.outcomeOf(request)).equal('guest')
    expect([request.headers.all('proxy-authorization'), request.headers.all('authorization')]).deep.equal([
      [],
      ['Basically x'],
    ])
    const seen: string[] = []
    findCredential(request, false, (one) => {
      seen.push(one)
      return null
    })
    expect(seen).deep.equal([value])
    const right = requestWith(header('ann:right', 'basic'))
    expect([await plugin.outcomeOf(right), right.headers.has('authorization')]).deep.equal(['passed', false])
  })

  it('gives one id to all spellings of a name that directories treat as equal', async () => {
    const idOf = async (name: string) => {
      const request = requestWith(header(`${name}:right`))
      await plugin.outcomeOf(request)
      return request.credential?.id
    }
    const id = await idOf('ann lee')
    expect(id).match(/^[\da-f]{32}$/)
    for (const name of ['ANN Lee', 'ann   lee', ' ann lee ', 'ａnn\u00a0lee'])
      expect(await idOf(name), name).equal(id)
    for (const name of ['annlee', 'an nlee', 'bob lee']) expect(await idOf(name), name).not.equal(id)
    await configure({ base_dn: 'dc = test' })
    expect(await idOf('ann lee')).equal(id)
    await configure({ ldap_port: (await startDirectory()).port })
    expect(await idOf('ann lee')).not.equal(id)
  })

  it('treats the result codes for a bad account as a wrong password, and logs an invalid name once', async () => {
    for (const code of [19, 32, 48, 49, 50, 53, 34, 34]) {
      expect(plugin.lines.length).at.most(code === 34 ? 1 : 0)
      directory.codeOf = () => code
      expect(await logIn(), String(code)).equal(refused)
    }
    expect(plugin.lines.map(({ fields }) => fields)).deep.equal([{ base_dn: 'dc=test', attribute: 'uid' }])
  })

  it('responds with 503 to an error of the directory, and has logged every one when it stops', async () => {
    directory.codeOf = () => 51
    expect([await logIn(), await logIn()]).deep.equal([unavailable, unavailable])
    expect(plugin.refusal?.answer.headers).deep.equal({ 'Retry-After': '1' })
    await plugin.stop()
    expect(plugin.lines.map(({ fields }) => fields.requests)).deep.equal([1, 1])
  })

  describe('password cache', () => {
    it('keeps a correct password for cache_ttl from the start of its bind', async () => {
      directory.held = []
      const logins = [logIn(), logIn()]
      await until(() => directory.binds.length > 0)
      plugin.clock.advance(1000)
      directory.release()
      expect(await Promise.all(logins)).deep.equal(['passed', 'passed'])
      directory.codeOf = () => 49
      plugin.clock.advance(58_999)
      expect([await logIn(), directory.binds.length]).deep.equal(['passed', 1])
      plugin.clock.advance(1)
      expect(await logIn()).equal(refused)
    })

    it('keeps no wrong password, and none that was checked with a cache_ttl of 0', async () => {
      await configure({ cache_ttl: 0 })
      await logIn()
      await configure()
      expect([await logIn(), await logIn('ann:wrong'), await logIn('ann:wrong')]).deep.equal([
        'passed',
        refused,
        refused,
      ])
      expect(directory.binds).length(4)
    })

    it('is shared only by configurations with the same directory, entries and scheme', async () => {
      await logIn()
      const other = await startDirectory()
      for (const one of [directory, other]) one.codeOf = () => 49
      for (const config of [
        { base_dn: 'dc=other' },
        { attribute: 'cn' },
        { ldap_port: other.port },
        { header_type: 'x' },
      ]) {
        await configure(config)
        expect(await logIn(), JSON.stringify(config)).equal(refused)
      }
      await configure({ realm: 'other' })
      expect(await logIn()).equal('passed')
    })
  })

  describe('connections', () => {
    it('stay open for keepalive after their last bind, and end with an unbind', async () => {
      await configure({ cache_ttl: 0, keepalive: 1000 })
      for (let i = 0; i < 3; i++) {
        await logIn()
        plugin.clock.advance(999)
      }
      expect([directory.connections, plugin.clock.pending]).deep.equal([1, 1])
      plugin.clock.advance(1)
      await until(() => directory.sockets.size === 0)
      expect(directory.unbinds).equal(1)
    })

    it('are not reused with a keepalive of 0', async () => {
      await configure({ cache_ttl: 0, keepalive: 0 })
      expect([await logIn(), await logIn()]).deep.equal(['passed', 'passed'])
      expect([directory.connections, plugin.clock.pending]).deep.equal([2, 0])
    })

    it('expire one by one', async () => {
      await configure({ cache_ttl: 0, keepalive: 1000 })
      await Promise.all(logInMany(2))
      plugin.clock.advance(500)
      await logIn()
      plugin.clock.advance(500)
      expect([await logIn(), directory.connections]).deep.equal(['passed', 2])
    })

    it('close when the plugin stops, whether they are idle or busy, for every directory', async () => {
      const busy = await startDirectory()
      busy.held = []
      await logIn()
      await configure({ ldap_port: busy.port })
      const login = logIn()
      await until(() => busy.binds.length > 0)
      await configure({ keepalive: 5 })
      await logIn('bob:right')
      await plugin.stop()
      expect(await login).equal(unavailable)
      await until(() => directory.sockets.size + busy.sockets.size === 0)
      expect([directory.unbinds, busy.unbinds, plugin.clock.hasTimerIn(60_000)]).deep.equal([2, 0, false])
    })

    it('do not retry a bind that has timed out', async () => {
      await configure({ cache_ttl: 0, timeout: 1000 })
      await logIn()
      directory.held = []
      const login = logIn()
      await until(() => directory.binds.length === 2)
      directory.held = undefined
      plugin.clock.advance(1000)
      expect([await login, directory.connections]).deep.equal([unavailable, 1])
    })

    it('keep a login waiting beyond the timeout while the directory responds to others', async () => {
      await configure({ timeout: 1000 })
      const held: (() => void)[] = []
      directory.held = held
      const logins = logInMany(33)
      for (const count of [16, 16, 1]) {
        await until(() => held.length === count)
        plugin.clock.advance(600)
        for (const respond of held.splice(0)) respond()
      }
      expect(new Set(await Promise.all(logins))).deep.equal(new Set(['passed']))
    })

    it('fail the waiting logins together if the directory responds to none within the timeout', async () => {
      await configure({ timeout: 1000 })
      directory.held = []
      const logins = logInMany(17)
      await until(() => directory.binds.length === 16)
      directory.held = undefined
      plugin.clock.advance(1000)
      expect(new Set(await Promise.all(logins))).deep.equal(new Set([unavailable]))
    })

    it('can queue 1,000 waiting logins @slow', async () => {
      const outcomes = await Promise.all(logInMany(16 + 1000 + 1))
      expect(outcomes.filter((outcome) => outcome !== 'passed')).deep.equal([
        '503 Too many passwords are being checked',
      ])
    })

    it('send no bind for a waiting client that disconnects, log no outage, and serve its next login', async () => {
      directory.held = []
      const others = logInMany(16)
      const client = new AbortController()
      const left = plugin.outcomeOf(requestWith(header('ann:right'), { abortSignal: client.signal }))
      client.abort()
      const next = logIn()
      expect(await left).equal('503 The client has left')
      await until(() => directory.binds.length === 16)
      const joined = logIn()
      directory.release()
      expect(new Set(await Promise.all([...others, next, joined]))).deep.equal(new Set(['passed']))
      expect([directory.binds.length, plugin.lines]).deep.equal([17, []])
    })

    it('verify the certificate unless verify_ldap_host is off, and send a host name as SNI @slow', async () => {
      const encrypted = await startDirectory(true)
      const outcomes = []
      for (const config of [
        { verify_ldap_host: false },
        { ldap_host: 'localhost', verify_ldap_host: false },
        { ldap_host: 'localhost' },
      ]) {
        await configure({ ldaps: true, ldap_port: encrypted.port, ...config })
        outcomes.push(await logIn())
      }
      expect(outcomes).deep.equal(['passed', 'passed', unavailable])
      expect([encrypted.binds.length, ...encrypted.serverNames.slice(0, 2)]).deep.equal([
        2,
        false,
        'localhost',
      ])
    })
  })
})
