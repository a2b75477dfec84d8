// session on real sockets, with key-auth to log in.
import { hash } from 'node:crypto'
import { expect } from 'chai'
import type { JsonObject, Row } from '../../../../src/base/json.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { describeWarning, findWarnings } from '../../../../src/model/checks/warnings.ts'
import { tableOf } from '../../../../src/model/stored.ts'
import { hashDigest, hashPassword } from '../../../../src/model/tables/password-hash.ts'
import { WriteFailed } from '../../../../src/node/host/errors.ts'
import { sessionEntity } from '../../../../src/plugins/kit/auth/session-entity.ts'
import { session } from '../../../../src/plugins/shipped/session/session.ts'
import { heldBytesMaxDefault } from '../../../../src/proxy/http/buffered-body.ts'
import { completeConfig, findConfigProblem } from '../../../../src/proxy/pipeline/stored-config.ts'
import { type Seen, Upstream } from '../../../../src/testing/upstream.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { signedToken } from '../../../support/plugins/token.ts'
import { CatalogWriter } from '../../../support/plugins/writer.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { ModelSetup, route } from '../../../support/proxy/models.ts'
import { ask, type RawResponse } from '../../../support/proxy/raw-http.ts'
import { until } from '../../../support/wait.ts'

const sessions = tableOf(sessionEntity)

describe('session', () => {
  let upstream: Upstream
  let gateway: TestGateway
  let setup: ModelSetup
  let clock: ManualClock
  let writer: CatalogWriter
  let plugin: Row

  before(async () => {
    upstream = await new Upstream().start()
  })
  after(() => upstream.stop())

  beforeEach(async () => {
    clock = new ManualClock()
    clock.advance(Date.parse('2024-01-15T12:00:00Z'))
    writer = new CatalogWriter()
    gateway = await new TestGateway({ pluginClock: clock, writer }).start()
    writer.catalog = gateway.catalog
    setup = new ModelSetup(route, gateway, upstream)
    const anonymous = setup.addConsumer('anonymous')
    for (const name of ['bob', 'ann']) setup.addKey(setup.addConsumer(name), name)
    await setup.add('key-auth', { anonymous: 'anonymous' })
    await setup.add('request-termination', { status_code: 401 }, anonymous)
  })
  afterEach(() => gateway.stop())

  const configure = async (config: JsonObject = {}): Promise<void> => {
    plugin = await setup.add('session', { secret: 's'.repeat(32), ...config })
  }
  const get = (target: string, ...headers: string[]) =>
    ask(gateway.port, target, { headers: ['Host', 'test', ...headers] })
  const post = (target: string, ...headers: string[]) =>
    ask(gateway.port, target, { method: 'POST', headers: ['Host', 'test', ...headers] })

  const setCookies = ({ rawHeaders }: RawResponse) =>
    rawHeaders.filter((_, i) => rawHeaders[i - 1]?.toLowerCase() === 'set-cookie' && i % 2 === 1)
  /** The client's cookies after these responses. */
  const jar = (...responses: RawResponse[]) => {
    const cookies = new Map(
      responses
        .flatMap(setCookies)
        .map((line) => (line.split(';')[0] as string).split('=') as [string, string]),
    )
    return [...cookies].map(([name, value]) => `${name}=${value}`).join('; ')
  }
  const seen = ({ body }: RawResponse) => JSON.parse(body) as Seen

  for (const storage of ['cookie', 'kong']) {
    describe(`with storage ${storage}`, () => {
      it('remembers who has logged in', async () => {
        await configure({ storage })
        expect((await get('/')).status).equal(401)
        const login = await get('/', 'apikey', 'bob')
        expect(setCookies(login).map((line) => line.replace(/=[\w-]+/, '=<ticket>'))).deep.equal([
          'session=<ticket>; Path=/; SameSite=Strict; Secure; HttpOnly',
        ])
        const again = await get('/', 'Cookie', `other=1; ${jar(login)}`)
        expect(again.status).equal(200)
        expect(seen(again).headers).include({ 'x-consumer-username': 'bob' })
        expect(setCookies(again)).deep.equal([])
      })

      it("keeps its cookies from the service, but not the service's own", async () => {
        await configure({ storage, remember: true })
        const cookies = jar(await get('/', 'apikey', 'bob'))
        expect(seen(await get('/', 'Cookie', cookies)).headers).not.have.property('cookie')
        expect(seen(await get('/', 'Cookie', `a=1; ${cookies}; session=own`)).headers).include({
          cookie: 'a=1; session=own',
        })
      })

      it('ends a session at logout', async () => {
        await configure({ storage, remember: true })
        const cookie = jar(await get('/', 'apikey', 'bob'))
        const logout = await post('/?session_logout', 'Cookie', cookie)
        expect([logout.status, logout.body]).deep.equal([200, ''])
        expect(jar(logout)).equal('session=; remember=')
        clock.advance(3000)
        expect((await get('/', 'Cookie', cookie)).status).equal(401)
      })

      it("ends every cookie of a session at a logout with one that has timed out, but not the caller's other sessions", async () => {
        await configure({ storage, remember: true })
        const [own = '', remember = ''] = jar(await get('/', 'apikey', 'bob')).split('; ')
        pass(600)
        const [copy, restored] = [(await isIn(own)).next, (await isIn(remember)).next]
        pass(600)
        const other = jar(await get('/', 'apikey', 'bob'))
        const works = () =>
          Promise.all([own, copy, restored, remember, other].map(async (one) => (await isIn(one)).isIn))
        expect(await works()).deep.equal([false, true, true, true, true])
        expect(jar(await post('/?session_logout', 'Cookie', own))).equal('session=; remember=')
        expect(await works()).deep.equal([false, false, false, false, true])
      })
    })
  }

  it('writes nothing for a login, and once for a repeated logout', async () => {
    await configure()
    let writes = 0
    writer.onWrite = () => void writes++
    const cookie = jar(await get('/', 'apikey', 'bob'))
    expect([(await isIn(cookie)).isIn, writes]).deep.equal([true, 0])
    for (let i = 0; i < 2; i++) await post('/?session_logout', 'Cookie', cookie)
    expect(writes).equal(1)
    expect(writer.rows(sessions)[0]?.expires_at).equal(clock.now() + 86_400_000)
  })

  it('accepts no cookie after the record of its logout has expired, even with longer timeouts', async () => {
    await configure()
    const cookie = jar(await get('/', 'apikey', 'bob'))
    await post('/?session_logout', 'Cookie', cookie)
    const endless = { idling_timeout: 0, rolling_timeout: 0, absolute_timeout: 0 }
    setup.put('plugins', { ...plugin, config: { ...(plugin.config as JsonObject), ...endless } })
    pass(86_400)
    gateway.catalog.remove(sessions.name, () => true)
    expect((await isIn(cookie)).isIn).equal(false)
  })

  it('clears the cookie at a logout without Postgres, and stores that logout later', async () => {
    await configure()
    const cookie = jar(await get('/', 'apikey', 'bob'))
    failWrites(new WriteFailed('away', 'datastore-away'))
    const logout = await post('/?session_logout', 'Cookie', cookie)
    expect([logout.status, jar(logout), (await isIn(cookie)).isIn]).deep.equal([200, 'session=', false])
    writer.onWrite = () => {}
    pass(5)
    await until(() => writer.rows(sessions).length === 1)
    expect((await isIn(cookie)).isIn).equal(false)
  })

  it('rejects a cookie that is altered, or was issued for another audience', async () => {
    await configure()
    const cookie = jar(await get('/', 'apikey', 'bob'))
    const altered = [10, 40, cookie.length - 3].map(
      (at) => cookie.slice(0, at) + (cookie[at] === 'A' ? 'B' : 'A') + cookie.slice(at + 1),
    )
    for (const text of [...altered, cookie.slice(0, -4), 'session='])
      expect((await isIn(text)).isIn).equal(false)
    expect((await isIn(cookie)).isIn).equal(true)
    setup.put('plugins', { ...plugin, config: { ...(plugin.config as JsonObject), audience: 'other' } })
    expect((await isIn(cookie)).isIn).equal(false)
  })

  it('confirms a logout although access runs again, and no longer finds the session', async () => {
    await configure({ storage: 'kong' })
    const cookie = jar(await get('/', 'apikey', 'bob'))
    await until(() => writer.rows(sessions).length === 1)
    gateway.catalog.onLookup = () => {
      gateway.catalog.onLookup = () => {}
      setup.put('plugins', { ...plugin, tags: ['new'] })
    }
    const logout = await post('/?session_logout', 'Cookie', cookie)
    expect([logout.status, jar(logout)]).deep.equal([200, 'session='])
  })

  const pass = (seconds: number) => clock.advance(seconds * 1000)
  const isIn = async (cookie: string) => {
    const answered = await get('/', 'Cookie', cookie)
    return { isIn: answered.status === 200, next: jar(answered) || cookie }
  }

  it("lets no request pass if the stored secret is the schema's placeholder", async () => {
    await configure()
    setup.put('plugins', {
      ...plugin,
      config: { ...(plugin.config as JsonObject), secret: '<random>' },
    })
    expect((await get('/?apikey=bob')).status).to.be.at.least(500)
  })

  it('is reported as a problem of the node if its stored secret is the placeholder or null', () => {
    for (const secret of ['<random>', null]) {
      const config = completeConfig(session, { secret })
      expect(findConfigProblem(session, config, config)).to.deep.equal({
        reason: "secret is missing or is the schema's placeholder",
        closes: true,
      })
    }
  })

  it('ends a session that is not used, and keeps one that is', async () => {
    await configure({ idling_timeout: 100, rolling_timeout: 0 })
    let cookie = jar(await get('/', 'apikey', 'bob'))
    const idle = cookie
    for (let i = 0; i < 5; i++) {
      pass(60)
      const { isIn: passes, next } = await isIn(cookie)
      expect(passes).equal(true)
      cookie = next
    }
    expect((await isIn(idle)).isIn).equal(false)
    pass(101)
    expect((await isIn(cookie)).isIn).equal(false)
  })

  for (const rolling_timeout of [2, 3, 4])
    it(`renews a busy session with a rolling_timeout of ${rolling_timeout}`, async () => {
      await configure({ rolling_timeout })
      let state = await isIn(jar(await get('/', 'apikey', 'bob')))
      for (let i = 0; i < 5; i++) {
        pass(1)
        state = await isIn(state.next)
      }
      expect(state.isIn).equal(true)
    })

  it('sends the service the groups of the login, unless acl hides them', async () => {
    await configure()
    const lua = await setup.add('pre-function', { access: ['ngx.ctx.authenticated_groups = {"a", "b"}'] })
    const cookie = jar(await get('/', 'apikey', 'bob'))
    setup.remove('plugins', lua)
    const groupsOf = async (cookie: string) =>
      seen(await get('/', 'Cookie', cookie, 'X-Authenticated-Groups', 'own')).headers[
        'x-authenticated-groups'
      ]
    expect(await groupsOf(cookie)).equal('a, b')
    expect(await groupsOf(jar(await get('/', 'apikey', 'ann')))).equal(undefined)
    const acl = await setup.add('acl', { deny: ['c'] })
    expect(await groupsOf(cookie)).equal('a, b')
    setup.remove('plugins', acl)
    await setup.add('acl', { deny: ['c'], hide_groups_header: true })
    expect(await groupsOf(cookie)).equal(undefined)
  })

  it('ends a session after absolute_timeout, however much it is used', async () => {
    await configure({ idling_timeout: 0, rolling_timeout: 100, absolute_timeout: 300 })
    let cookie = jar(await get('/', 'apikey', 'bob'))
    const lifetimes = []
    for (let i = 0; i < 5; i++) {
      pass(80)
      const { isIn: passes, next } = await isIn(cookie)
      lifetimes.push(passes)
      cookie = next
    }
    expect(lifetimes).deep.equal([true, true, true, false, false])
  })

  it('gives a stored session a new cookie, and lets the old one pass for stale_ttl', async () => {
    await configure({ storage: 'kong', rolling_timeout: 100, stale_ttl: 10 })
    const old = jar(await get('/', 'apikey', 'bob'))
    pass(80)
    const renewed = jar(await get('/', 'Cookie', old))
    expect(renewed)
      .match(/^session=/)
      .not.equal(old)
    pass(5)
    expect((await isIn(old)).isIn).equal(true)
    pass(10)
    expect([(await isIn(old)).isIn, (await isIn(renewed)).isIn]).deep.equal([false, true])
  })

  const stored = { storage: 'kong', rolling_timeout: 100, stale_ttl: 10 }

  it('repeats the replacement for a client that has missed it, without extending either cookie', async () => {
    await configure({ ...stored, remember: true })
    const [old = ''] = jar(await get('/', 'apikey', 'bob')).split('; ')
    pass(80)
    await get('/', 'Cookie', old)
    const outcomes = []
    for (let i = 0; i < 3; i++) {
      pass(4)
      const answered = await get('/', 'Cookie', old)
      outcomes.push({ status: answered.status, cookie: jar(answered) })
    }
    expect(outcomes.map(({ status }) => status)).deep.equal([200, 200, 401])
    const [, repeated = '', last] = outcomes.map(({ cookie }) => cookie)
    expect(last).equal('')
    expect((await get('/', 'Cookie', repeated)).status).equal(200)
    // The renewal was 12 seconds ago.
    pass(89)
    expect((await get('/', 'Cookie', repeated)).status).equal(401)
  })

  for (const by of ['old', 'new'])
    it(`invalidates all cookies of parallel renewals at a logout with the ${by} one`, async () => {
      await configure(stored)
      const old = jar(await get('/', 'apikey', 'bob'))
      pass(80)
      const { promise, resolve } = Promise.withResolvers<void>()
      writer.onWrite = () => promise
      const first = (await isIn(old)).next
      pass(1)
      const second = (await isIn(old)).next
      resolve()
      pass(3)
      expect([(await isIn(first)).isIn, (await isIn(second)).isIn]).deep.equal([true, true])
      await post('/?session_logout', 'Cookie', by === 'old' ? old : second)
      for (const cookie of [old, first, second]) expect((await isIn(cookie)).isIn).equal(false)
    })

  it('keeps a stored session beyond the lifetime of its first cookie', async () => {
    await configure({ ...stored, remember: true, remember_rolling_timeout: 200 })
    const responses = [await get('/', 'apikey', 'bob')]
    for (let i = 0; i < 6; i++) {
      pass(80)
      responses.push(await get('/', 'Cookie', jar(...responses)))
    }
    expect(responses.filter(({ status }) => status !== 200)).deep.equal([])
    expect(writer.rows(sessions)).length(1)
    pass(150)
    expect((await isIn(jar(...responses))).isIn).equal(true)
  })

  it('invalidates at logout the cookies that were restored from the remember cookie @slow', async () => {
    await configure({ ...stored, remember: true })
    const [, remember = ''] = jar(await get('/', 'apikey', 'bob')).split('; ')
    const [one, other] = [(await isIn(remember)).next, (await isIn(remember)).next]
    await post('/?session_logout', 'Cookie', one)
    pass(3)
    expect([(await isIn(other)).isIn, (await isIn(remember)).isIn]).deep.equal([false, false])
  })

  it('continues a session whose row 0.2.0 has written', async () => {
    await configure(stored)
    const cookie = jar(await get('/', 'apikey', 'bob'))
    const { session_id, data } = writer.rows(sessions)[0] as Row
    const { consumer, credential, groups } = JSON.parse(String(data))
    const former = { data: JSON.stringify({ consumer, credential, groups }) }
    await writer.update(sessions, { session_id: String(session_id) }, former)
    pass(80)
    const { next } = await isIn(cookie)
    pass(30)
    expect((await isIn(next)).isIn).equal(true)
  })

  it('sets the persistent remember cookie only at a login', async () => {
    await configure({ remember: true })
    const [cookie = ''] = jar(await get('/', 'apikey', 'bob')).split('; ')
    const answered = await get('/', 'Cookie', cookie)
    expect([answered.status, jar(answered)]).deep.equal([200, ''])
  })

  it('finds its cookie behind others of the same name', async () => {
    await configure({ storage: 'kong' })
    const ended = jar(await get('/', 'apikey', 'ann'))
    await post('/?session_logout', 'Cookie', ended)
    const cookie = jar(await get('/', 'apikey', 'bob'))
    pass(3)
    const answered = await get('/', 'Cookie', `session=other; ${ended}; ${cookie}`)
    expect(seen(answered).headers).include({ 'x-consumer-username': 'bob' })
  })

  it('rounds timeouts up to whole seconds, which cookies and rows need', async () => {
    await configure({ storage: 'kong', remember: true, remember_rolling_timeout: 7200.5 })
    expect(setCookies(await get('/', 'apikey', 'bob'))[1]).match(/; Max-Age=7201$/)
    expect(writer.rows(sessions)[0]?.expires).equal(clock.now() / 1000 + 7201)
  })

  for (const storage of ['cookie', 'kong'])
    it(`ends with its credential, and begins again with another one, with storage ${storage}`, async () => {
      await configure({ storage, remember: true, rolling_timeout: 100 })
      const consumer = setup.addConsumer('eve')
      const key = setup.addKey(consumer, 'lost')
      setup.addKey(consumer, 'spare')
      const login = await get('/', 'apikey', 'lost')
      pass(80)
      const cookie = jar(login, await get('/', 'Cookie', jar(login)))
      expect((await isIn(cookie)).isIn).equal(true)
      setup.remove('keyauth_credentials', key)
      expect((await isIn(cookie)).isIn).equal(false)
      const next = jar(await get('/', 'Cookie', cookie, 'apikey', 'spare'))
      expect((await isIn(next)).isIn).equal(true)
    })

  for (const storage of ['cookie', 'kong'])
    it(`ends when its key is changed in place, but not when its tags change, with storage ${storage}`, async () => {
      await configure({ storage })
      const key = setup.addKey(setup.addConsumer('eve'), 'lost')
      const cookie = jar(await get('/', 'apikey', 'lost'))
      setup.put('keyauth_credentials', { ...key, tags: ['a'] })
      expect((await isIn(cookie)).isIn).equal(true)
      setup.put('keyauth_credentials', { ...key, key: 'new' })
      expect((await isIn(cookie)).isIn).equal(false)
      expect((await isIn(jar(await get('/', 'Cookie', cookie, 'apikey', 'new')))).isIn).equal(true)
    })

  it("ends with its password, but not when the login replaces Kong's hash of it @slow", async () => {
    await configure()
    await setup.add('basic-auth', { anonymous: 'anonymous' })
    const eve = setup.addConsumer('eve')
    const digest = hash('sha1', `lost${eve.id}`)
    const login = setup.addCredential('basicauth_credentials', eve, { username: 'eve', password: digest })
    const logIn = async () => jar(await get('/', 'Authorization', `Basic ${btoa('eve:lost')}`))
    const first = await logIn()
    setup.put('basicauth_credentials', { ...login, password: await hashDigest(digest, systemRandom) })
    const cookies = [first, await logIn()]
    for (const cookie of cookies) expect((await isIn(cookie)).isIn).equal(true)
    setup.put('basicauth_credentials', { ...login, password: await hashPassword('new', systemRandom) })
    for (const cookie of cookies) expect((await isIn(cookie)).isIn).equal(false)
    const rehashed = await hashDigest(hash('sha1', `new${eve.id}`), systemRandom)
    setup.put('basicauth_credentials', { ...login, password: rehashed })
    for (const cookie of cookies) expect((await isIn(cookie)).isIn).equal(false)
  })

  it('ends when the vault reference of its credential gets another value', async () => {
    const variables = { TROOP_TEST_OLD_EVE: 'o'.repeat(32), TROOP_TEST_NEW_EVE: 'n'.repeat(32) }
    Object.assign(process.env, variables)
    try {
      await configure()
      await setup.add('jwt', { anonymous: 'anonymous' })
      const vault = gateway.add('vaults', {
        prefix: 'own',
        name: 'env',
        config: { prefix: 'troop-test-old-' },
      })
      const secret = { key: 'k', algorithm: 'HS256', secret: '{vault://own/eve}' }
      setup.addCredential('jwt_secrets', setup.addConsumer('eve'), secret)
      const token = signedToken({ iss: 'k' }, variables.TROOP_TEST_OLD_EVE)
      const cookie = jar(await get('/', 'Authorization', `Bearer ${token}`))
      expect((await isIn(cookie)).isIn).equal(true)
      gateway.add('vaults', { ...vault, config: { prefix: 'troop-test-new-' } })
      expect((await isIn(cookie)).isIn).equal(false)
    } finally {
      for (const name in variables) delete process.env[name]
    }
  })

  it('ends when its key expires or moves to another consumer', async () => {
    await configure()
    const eve = setup.addConsumer('eve')
    setup.addCredential('keyauth_credentials', eve, { key: 'short', expires_at: clock.now() + 5000 })
    const moved = setup.addKey(eve, 'moved')
    const cookies = [jar(await get('/', 'apikey', 'short')), jar(await get('/', 'apikey', 'moved'))]
    for (const cookie of cookies) expect((await isIn(cookie)).isIn).equal(true)
    pass(5)
    setup.put('keyauth_credentials', { ...moved, consumer: setup.addConsumer('joe').id as string })
    for (const cookie of cookies) expect((await isIn(cookie)).isIn).equal(false)
  })

  it('ends with the key that has signed the token of its login', async () => {
    await configure()
    await setup.add('jwt', { anonymous: 'anonymous' })
    const secret = { key: 'k', algorithm: 'HS256', secret: 's'.repeat(32) }
    const key = setup.addCredential('jwt_secrets', setup.addConsumer('eve'), secret)
    const cookie = jar(await get('/', 'Authorization', `Bearer ${signedToken({ iss: 'k' }, secret.secret)}`))
    expect((await isIn(cookie)).isIn).equal(true)
    setup.remove('jwt_secrets', key)
    expect((await isIn(cookie)).isIn).equal(false)
  })

  it('ends when the token of its login expires', async () => {
    await configure()
    await setup.add('jwt', { anonymous: 'anonymous' })
    setup.addCredential('jwt_secrets', setup.addConsumer('eve'), {
      key: 'k',
      algorithm: 'HS256',
      secret: 's',
    })
    const token = signedToken({ iss: 'k', exp: clock.now() / 1000 + 30 }, 's')
    const cookie = jar(await get('/', 'Authorization', `Bearer ${token}`))
    clock.advance(29_000)
    expect((await isIn(cookie)).isIn).equal(true)
    clock.advance(1000)
    expect((await isIn(cookie)).isIn).equal(false)
  })

  it('ends with its consumer', async () => {
    await configure()
    const consumer = setup.addConsumer('eve')
    setup.addKey(consumer, 'eve')
    const cookie = jar(await get('/', 'apikey', 'eve'))
    setup.remove('consumers', consumer)
    expect((await isIn(cookie)).isIn).equal(false)
  })

  const doubtful: [config: JsonObject, warning: string][] = [
    [{ cookie_same_site: 'None', cookie_secure: false }, 'cookie_same_site None'],
    [{ cookie_name: '__Host-s', cookie_domain: 'example.com' }, '__Host-'],
    [{ remember: true, remember_cookie_name: '__Secure-r', cookie_secure: false }, '__Secure-'],
    [{ remember: true, cookie_name: 'remember' }, 'must differ'],
    [{ cookie_path: '/a\n' }, 'cookie_path: a cookie cannot hold'],
    [{ cookie_domain: 'a; b' }, 'cookie_domain: a cookie cannot hold'],
  ]
  const warnings = () =>
    findWarnings(session.schema?.fields ?? {}, { config: plugin.config ?? null }, 0).map(describeWarning)
  for (const [config, warning] of doubtful)
    it(`warns of the cookies of ${JSON.stringify(config)}`, async () => {
      await configure(config)
      expect(warnings().join()).include(warning)
    })

  it('does not warn of cookies that browsers keep', async () => {
    await configure({ cookie_name: '__Host-s', cookie_same_site: 'None', remember: true })
    expect(warnings()).deep.equal([])
  })

  it('begins a new session from the persistent remember cookie', async () => {
    await configure({ remember: true, remember_rolling_timeout: 1000 })
    const login = await get('/', 'apikey', 'bob')
    expect(setCookies(login)[1]).match(/^remember=.*; Expires=Mon, 15 Jan 2024 12:16:40 GMT; Max-Age=1000$/)
    const [, remember = ''] = jar(login).split('; ')
    const back = await get('/', 'Cookie', remember)
    expect([back.status, jar(back).replace(/=.*/, '')]).deep.equal([200, 'session'])
    expect((await isIn(remember.replace('remember', 'session'))).isIn).equal(false)
    pass(1001)
    expect((await isIn(remember)).isIn).equal(false)
  })

  /** Logs in while the write of the row takes longer than the login waits. */
  async function logInSlowly(): Promise<string> {
    const login = get('/', 'apikey', 'bob')
    await until(() => clock.pending > 0)
    clock.advance(1000)
    return jar(await login)
  }
  const failWrites = (error: Error) => {
    writer.onWrite = () => Promise.reject(error)
  }

  it('waits for the row of a session that has just begun', async () => {
    await configure({ storage: 'kong' })
    const { promise, resolve } = Promise.withResolvers<void>()
    writer.onWrite = () => promise
    const next = isIn(await logInSlowly())
    await until(() => clock.pending > 0)
    resolve()
    await until(() => writer.rows(sessions).length > 0)
    clock.advance(100)
    expect((await next).isIn).equal(true)
  })

  it("responds with 503 to a cookie whose row is pending, stores the row later, and then detects the session's end", async () => {
    await configure({ storage: 'kong' })
    failWrites(new WriteFailed('away', 'datastore-away'))
    const cookie = await logInSlowly()
    pass(60)
    expect((await get('/', 'Cookie', cookie)).status).equal(503)
    expect((await get('/', 'Cookie', cookie, 'apikey', 'ann')).status).equal(200)
    writer.onWrite = () => {}
    await until(() => {
      pass(5)
      return writer.rows(sessions).length === 2
    })
    const used = await get('/', 'Cookie', cookie)
    expect(used.status).equal(200)
    gateway.catalog.remove(sessions.name, () => true)
    expect((await get('/', 'Cookie', jar(used))).status).equal(401)
    pass(300)
    expect((await get('/', 'Cookie', cookie)).status).equal(401)
  })

  it('gives a new cookie its whole lifetime, however long the login takes', async () => {
    await configure({ storage: 'kong', remember: true, remember_rolling_timeout: 1000 })
    writer.onWrite = () => pass(1)
    expect(setCookies(await get('/', 'apikey', 'bob'))[1]).match(/; Max-Age=1000$/)
  })

  it('gives no cookie for a row with an unknown outcome, and does not write it again', async () => {
    await configure({ storage: 'kong' })
    failWrites(new WriteFailed('lost', 'outcome-unknown'))
    const login = await get('/', 'apikey', 'bob')
    expect([login.status, setCookies(login)]).deep.equal([200, []])
  })

  it('keeps a renewal that has overtaken an earlier one', async () => {
    await configure({ storage: 'kong', idling_timeout: 0 })
    let cookie = jar(await get('/', 'apikey', 'bob'))
    const late = Promise.withResolvers<void>()
    writer.onWrite = () => late.promise
    pass(2800)
    cookie = jar(await get('/', 'Cookie', cookie))
    writer.onWrite = () => {}
    const [row] = writer.rows(sessions)
    // A renewal of another node, which has a later expiry.
    const newer = {
      data: JSON.stringify({
        ...JSON.parse(String(row?.data)),
        replaced: { remember: { upTo: 1, until: 2 } },
      }),
      expires_at: clock.now() + 9_000_000,
    }
    await writer.update(sessions, { id: String(row?.id) }, newer)
    late.resolve()
    await until(() => String(writer.rows(sessions)[0]?.data).includes('"session"'))
    expect(writer.rows(sessions)[0]?.expires_at).equal(newer.expires_at)
    expect(writer.rows(sessions)[0]?.data).to.include('"remember"')
    expect((await get('/', 'Cookie', cookie)).status).equal(200)
  })

  it('lets requests pass whose session cannot be stored, and logs that', async () => {
    await configure({ storage: 'kong' })
    writer.onWrite = () => {
      throw new Error('away')
    }
    expect((await get('/', 'apikey', 'bob')).status).equal(200)
    await until(() => gateway.lines.some(({ sentence }) => sentence === 'sessions could not be stored'))
  })

  it('ends when its row or consumer is deleted, or the secret changes', async () => {
    await configure({ storage: 'kong' })
    const cookie = jar(await get('/', 'apikey', 'bob'))
    const [row] = writer.rows(sessions)
    expect(Number(row?.expires_at)).equal(clock.now() + 3_600_000)
    pass(10)
    gateway.catalog.remove(sessions.name, () => true)
    expect((await isIn(cookie)).isIn).equal(false)
    setup.put('plugins', { ...plugin, config: { ...(plugin.config as JsonObject), storage: 'cookie' } })
    const other = jar(await get('/', 'apikey', 'ann'))
    expect((await isIn(other)).isIn).equal(true)
    setup.put('plugins', {
      ...plugin,
      config: { ...(plugin.config as JsonObject), storage: 'cookie', secret: 'x' },
    })
    expect((await isIn(other)).isIn).equal(false)
  })

  it('takes precedence over another credential', async () => {
    await configure()
    const bob = jar(await get('/', 'apikey', 'bob'))
    const answered = await get('/', 'Cookie', bob, 'apikey', 'ann')
    expect(seen(answered).headers).include({ 'x-consumer-username': 'bob' })
    expect(setCookies(answered)).deep.equal([])
  })

  it('logs out by a form, and only with the configured methods', async () => {
    await configure({ read_body_for_logout: true, logout_methods: ['POST'] })
    const cookie = jar(await get('/', 'apikey', 'bob'))
    const headers = ['Host', 'test', 'Cookie', cookie, 'Content-Type', 'application/x-www-form-urlencoded']
    const logout = (method: string, body: string) => ask(gateway.port, '/', { method, headers, body })
    expect(setCookies(await logout('PUT', 'session_logout=1'))).deep.equal([])
    expect(setCookies(await logout('POST', 'a=1'))).deep.equal([])
    expect(jar(await logout('POST', 'a=1&session_logout=1'))).equal('session=')
  })

  it('logs out by true in JSON, and passes a body that is too large to search @slow', async () => {
    await configure({ read_body_for_logout: true })
    const cookie = jar(await get('/', 'apikey', 'bob'))
    const headers = ['Host', 'test', 'Cookie', cookie, 'Content-Type', 'application/json']
    const send = (body: string) => ask(gateway.port, '/', { method: 'POST', headers, body })
    expect((await send(JSON.stringify({ file: 'x'.repeat(heldBytesMaxDefault) }))).status).equal(200)
    expect(jar(await send('{"session_logout":false}'))).equal('')
    expect(jar(await send('{"session_logout":true}'))).equal('session=')
  })

  it('sends session headers to clients and upstreams, and drops those that clients send', async () => {
    await configure({ request_headers: ['subject', 'id'], response_headers: ['id', 'rolling-timeout'] })
    const login = await get('/', 'apikey', 'bob', 'Session-Subject', 'ann')
    expect(seen(login).headers).not.have.property('session-subject')
    expect(login.headers).include({ 'session-rolling-timeout': '3600' })
    const again = await get('/', 'Cookie', jar(login), 'Session-Subject', 'ann')
    const id = login.headers['session-id']
    expect(seen(again).headers).include({ 'session-subject': 'bob', 'session-id': id })
  })

  it('accepts the field names of Kong 3.1', async () => {
    await configure({ cookie_lifetime: 60, cookie_idletime: null, cookie_samesite: 'off', cookie_renew: 5 })
    expect(plugin.config).include({ rolling_timeout: 60, idling_timeout: 0, cookie_same_site: 'Lax' })
    expect(plugin.config).not.have.property('cookie_renew')
  })
})
