// hmac-auth on real sockets, the signatures made by hand and by openssl.
import { execFileSync } from 'node:child_process'
import { expect } from 'chai'
import type { JsonObject, Row } from '../../../src/base/json.ts'
import { LookupUnavailable } from '../../../src/catalog/errors.ts'
import { type Seen, Upstream } from '../../../src/testing/upstream.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { signatureOf, signedByDate, signingHeader } from '../../support/plugins/signing.ts'
import { requireProgram } from '../../support/programs/program.ts'
import { TestGateway } from '../../support/proxy/gateway.ts'
import { connectHttp2, requestHttp2 } from '../../support/proxy/http2-client.ts'
import { ask, type RawResponse } from '../../support/proxy/raw-http.ts'

const unverifiable = 'HMAC signature cannot be verified'
const noDate = `${unverifiable}, a valid date or x-date header is required for HMAC Authentication`
const mismatch = 'HMAC signature does not match'
const longAgo = 'Mon, 01 Jan 2024 00:00:00 GMT'

describe('hmac-auth', () => {
  let upstream: Upstream
  let gateway: TestGateway
  let plugin: Row
  let bob: Row
  let row: Row
  let date: string

  beforeEach(async () => {
    upstream = await new Upstream().start()
    gateway = await new TestGateway().start()
    const api = gateway.addApi({ request_host: 'test', upstream_url: upstream.url })
    plugin = gateway.addPlugin(api, 'hmac-auth', { hide_credentials: false, clock_skew: 300 })
    gateway.addPlugin(api, 'recorder')
    bob = gateway.addConsumer('bob', 'custom-1')
    row = gateway.addCredential('hmacauth_credentials', bob, { username: 'bobs', secret: 'secret' })
    date = new Date().toUTCString()
  })

  afterEach(async () => {
    await gateway.stop()
    await upstream.stop()
  })

  const configure = (config: JsonObject) =>
    gateway.catalog.put('plugins', { ...plugin, config: { ...(plugin.config as JsonObject), ...config } })
  const send = (headers: Readonly<Record<string, string>>, target = '/', method = 'GET') =>
    ask(gateway.port, target, { method, headers: ['Host', 'test', ...Object.entries(headers).flat()] })
  const seen = ({ body }: RawResponse) => JSON.parse(body) as Seen
  const told = ({ status, body }: RawResponse) => [status, JSON.parse(body)]
  const refused = (message: string) => [403, { message }]
  const sign = (text: string) => signatureOf(text, 'secret')
  /** A signature over the date alone. */
  const good = (username = 'bobs') => signingHeader(username, 'date', sign(`date: ${date}`))

  it('responds with 401 and a challenge to a request without credentials', async () => {
    for (const headers of [{ date }, { date, authorized: good() }]) {
      const answered = await send(headers)
      expect(told(answered)).deep.equal([401, { message: 'Unauthorized' }])
      expect(answered.headers['www-authenticate']).equal('hmac realm="troop"')
    }
  })

  const header = 'headers="date"'
  const unreadable: [what: string, value: () => string][] = [
    ['anything', () => 'asd'],
    ['a digest alone', () => `hmac ${sign(`date: ${date}`)}`],
    ['fields without =', () => 'hmac username,algorithm,headers,dXNlcm5hbWU6cGFzc3dvcmQ='],
    ['fields without quotes', () => good().replaceAll('"', '')],
    ['empty fields', () => 'hmac username=,algorithm,headers,dXNlcm5hbWU6cGFzc3dvcmQ='],
    ['empty quoted fields', () => 'hmac username="", algorithm="", headers="", signature=""'],
    ['a user name alone', () => 'hmac username="bobs"'],
    ['a user that nobody is', () => good('nobody')],
    ['a user that is blank', () => good('')],
    ['no user', () => good().replace('username="bobs", ', '')],
    ['the headers under another name', () => good().replace('headers=', 'wrong_header=')],
    ['the signature under another name', () => good().replace('signature=', 'wrong=')],
    ['a missing comma', () => good().replace(`${header},`, header)],
    ['a missing comma, and blanks', () => good().replace(`${header},`, 'headers="  date  "')],
    ['the fields in another order', () => good().replace(/(username="bobs"), (.*?),/, '$2, $1,')],
  ]
  for (const [what, value] of unreadable) {
    it(`rejects ${what} in either header`, async () => {
      for (const place of ['authorization', 'proxy-authorization']) {
        expect(told(await send({ date, [place]: value() })), place).deep.equal(refused(unverifiable))
      }
      expect(upstream.requests).equal(0)
    })
  }

  it('responds with 403 to a missing or malformed date', async () => {
    expect(told(await send({ authorization: good() }))).deep.equal(refused(noDate))
    for (const bad of ['wrong date', new Date(Date.now() + 400_000).toUTCString()]) {
      for (const place of ['date', 'x-date']) {
        const authorization = signingHeader('bobs', place, sign(`${place}: ${bad}`))
        expect(told(await send({ [place]: bad, authorization })), bad).deep.equal(refused(noDate))
      }
    }
  })

  it('accepts dates within clock_skew, past and future', async () => {
    const status = async (ms: number) =>
      (await send(signedByDate('bobs', 'secret', new Date(Date.now() + ms)))).status
    for (const ms of [-290_000, 290_000]) expect(await status(ms)).equal(200)
    for (const ms of [-310_000, 310_000]) expect(await status(ms)).equal(403)
    configure({ clock_skew: 1000 })
    for (const ms of [-310_000, 310_000]) expect(await status(ms)).equal(200)
  })

  it('accepts and forwards a correct signature over the date', async () => {
    for (const method of ['GET', 'POST']) {
      const authorization = good()
      const answered = await send({ date, authorization }, '/', method)
      expect(answered.status).equal(200)
      expect(seen(answered).headers).include({ date, authorization })
    }
  })

  it('accepts a signed request line with bytes beyond ASCII, and no other target in its place', async () => {
    const target = Buffer.from('/café?q=é').toString('latin1')
    const signature = sign(`date: ${date}\nGET ${target} HTTP/1.1`)
    const headers = { date, authorization: signingHeader('bobs', 'date request-line', signature) }
    expect(seen(await send(headers, target)).url).equal('/caf%C3%A9?q=%C3%A9')
    expect((await send(headers, '/caf%C3%A9%3Fq=%C3%A9')).status).equal(403)
    const session = await connectHttp2(gateway.port, null)
    const asked = requestHttp2(session, { ...headers, ':authority': 'test', ':path': target })
    expect((await asked.finally(() => session.destroy())).status).equal(200)
  })

  it('accepts a signature in Proxy-Authorization only', async () => {
    const { headers } = seen(await send({ date, 'proxy-authorization': good() }))
    expect(headers).include({ 'proxy-authorization': good() })
    expect(headers).not.have.property('authorization')
  })

  it('accepts a correct signature in one header if the other header has a wrong one', async () => {
    for (const bad of ['hmac username', good('nobody'), signingHeader('bobs', 'date', sign('wrong'))]) {
      const first = { date, 'proxy-authorization': bad, authorization: good() }
      expect((await send(first)).status, bad).equal(200)
      const second = { date, 'proxy-authorization': good(), authorization: bad }
      expect((await send(second)).status, bad).equal(200)
    }
  })

  it('accepts signatures over any headers in any order, and over the request line @slow', async () => {
    const headers = { date, 'Content-MD5': 'md5' }
    const two = signingHeader('bobs', 'date content-md5', sign(`date: ${date}\ncontent-md5: md5`))
    expect((await send({ ...headers, authorization: two })).status).equal(200)
    expect((await send({ ...headers, authorization: two.replace('date content', 'content') })).status).equal(
      403,
    )
    for (const target of ['/', '/request?', '/a%2fb?x=%7e']) {
      const line = sign(`date: ${date}\ncontent-md5: md5\nGET ${target} HTTP/1.1`)
      const three = signingHeader('bobs', 'date content-md5 request-line', line)
      for (const authorization of [three, three.replaceAll(', ', ','), three.replace(', h', ',   h')])
        expect((await send({ ...headers, authorization }, target)).status, authorization).equal(200)
      expect((await send({ ...headers, authorization: three }, `${target}x`)).status).equal(403)
    }
    const named = signingHeader('bobs', 'date request-line', sign(`date: ${date}\nrequest-line: no`))
    expect((await send({ ...headers, 'request-line': 'no', authorization: named })).status).equal(200)
  })

  it('accepts a signed request line with another HTTP version than that of the request', async () => {
    const session = await connectHttp2(gateway.tlsPort)
    try {
      for (const version of ['1.1', '1.0', '2.0', '2']) {
        const line = sign(`date: ${date}\nGET /a HTTP/${version}`)
        const headers = { date, authorization: signingHeader('bobs', 'date request-line', line) }
        expect((await send(headers, '/a')).status, version).equal(200)
        expect((await requestHttp2(session, { ':path': '/a', ...headers })).status, version).equal(200)
        expect(told(await send(headers, '/b')), version).deep.equal(refused(mismatch))
      }
    } finally {
      session.close()
    }
  })

  it('accepts non-ASCII usernames in UTF-8 and Latin-1', async () => {
    gateway.catalog.put('hmacauth_credentials', { ...row, username: 'büro' })
    for (const encoding of ['utf8', 'latin1'] as const) {
      const authorization = good(Buffer.from('büro', encoding).toString('latin1'))
      expect((await send({ date, authorization })).status, encoding).equal(200)
    }
  })

  it('verifies an absent header as empty, and a repeated one as a list', async () => {
    const absent = signingHeader('bobs', 'date x-none', sign(`date: ${date}\nx-none:`))
    expect((await send({ date, authorization: absent })).status).equal(200)
    expect((await send({ date, authorization: absent, 'x-none': 'x' })).status).equal(403)
    const twice = signingHeader('bobs', 'date x-two', sign(`date: ${date}\nx-two: a, b`))
    const raw = ['Host', 'test', 'Date', date, 'Authorization', twice, 'X-Two', 'a', 'X-Two', 'b']
    expect((await ask(gateway.port, '/', { headers: raw })).status).equal(200)
  })

  it('ignores the algorithm that the client names', async () => {
    const authorization = good().replace('hmac-sha1', 'hmac-sha256')
    expect((await send({ date, authorization })).status).equal(200)
  })

  it("replaces the client's identity headers with the consumer's", async () => {
    const lies = { 'x-consumer-id': 'eve', 'x-credential-username': 'eve' }
    const { headers } = seen(await send({ date, authorization: good(), ...lies }))
    expect(headers).include({
      'x-consumer-id': bob.id,
      'x-consumer-username': 'bob',
      'x-consumer-custom-id': 'custom-1',
      'x-credential-username': 'bobs',
    })
  })

  it('accepts x-date, and needs no second valid date', async () => {
    const over = (headers: string, text: string) => signingHeader('bobs', headers, sign(text))
    const bad = 'wrong date'
    const cases: Record<string, string>[] = [
      { 'x-date': date, authorization: over('x-date', `x-date: ${date}`) },
      { 'x-date': bad, date, authorization: over('date', `date: ${date}`) },
      { 'x-date': date, date: bad, authorization: over('date x-date', `date: ${bad}\nx-date: ${date}`) },
    ]
    for (const headers of cases) expect((await send(headers)).status, JSON.stringify(headers)).equal(200)
  })

  it('rejects a stale signed date that comes with a recent unsigned date', async () => {
    for (const [name, other] of [
      ['date', 'x-date'],
      ['x-date', 'date'],
      ['Date', 'x-date'],
    ] as const) {
      for (const signed of [longAgo, 'wrong date']) {
        const authorization = signingHeader('bobs', name, sign(`${name}: ${signed}`))
        const answered = await send({ [name]: signed, [other]: date, authorization })
        expect(told(answered), `${name}: ${signed}`).deep.equal(refused(noDate))
      }
    }
  })

  it('rejects a wrong, truncated, extended or malformed signature', async () => {
    const bytes = Buffer.from(sign(`date: ${date}`), 'base64')
    const more = Buffer.concat([bytes, Buffer.from('x')])
    for (const signature of [
      sign('another text'),
      signatureOf(`date: ${date}`, 'another secret'),
      bytes.subarray(0, 19).toString('base64'),
      more.toString('base64'),
      '!!!',
    ]) {
      const authorization = signingHeader('bobs', 'date', signature)
      expect(told(await send({ date, authorization })), signature).deep.equal(refused(mismatch))
    }
  })

  it('rejects every signature for a credential without a secret', async () => {
    for (const secret of [null, '']) {
      gateway.catalog.put('hmacauth_credentials', { ...row, secret })
      const authorization = signingHeader('bobs', 'date', signatureOf(`date: ${date}`, ''))
      expect(told(await send({ date, authorization }))).deep.equal(refused(unverifiable))
    }
  })

  it('rejects a repeated credentials header', async () => {
    const raw = ['Host', 'test', 'Date', date, 'Authorization', good(), 'Authorization', good()]
    expect(told(await ask(gateway.port, '/', { headers: raw }))).deep.equal(refused(unverifiable))
  })

  it('removes the credentials from the request with hide_credentials, also without checking them', async () => {
    configure({ hide_credentials: true })
    const both = { date, 'proxy-authorization': good(), authorization: 'for the upstream' }
    const passed = seen(await send(both)).headers
    expect(passed).include({ authorization: 'for the upstream', date })
    expect(passed).not.have.property('proxy-authorization')
    expect(seen(await send({ date, authorization: good() })).headers).not.have.property('authorization')
    await send({ authorization: good() })
    const { request } = await gateway.record(3)
    expect(Object.keys((request as JsonObject).headers as JsonObject))
      .include('host')
      .not.include('authorization')
  })

  it('accepts a repeated signature only until its date expires, and for the same text', async () => {
    const clock = new ManualClock()
    clock.advance(Date.now())
    await gateway.stop()
    gateway = await new TestGateway({ pluginClock: clock }).start()
    const api = gateway.addApi({ request_host: 'test', upstream_url: upstream.url })
    gateway.addPlugin(api, 'hmac-auth', { clock_skew: 300 })
    gateway.catalog.put('consumers', bob)
    gateway.catalog.put('hmacauth_credentials', row)
    const headers = signedByDate('bobs', 'secret', new Date(clock.now()))
    for (let i = 0; i < 3; i++) expect((await send(headers)).status).equal(200)
    const later = new Date(clock.now() + 1000).toUTCString()
    expect(told(await send({ ...headers, date: later }))).deep.equal(refused(mismatch))
    gateway.catalog.put('hmacauth_credentials', { ...row, secret: 'new' })
    expect(told(await send(headers))).deep.equal(refused(mismatch))
    gateway.catalog.put('hmacauth_credentials', row)
    expect((await send(headers)).status).equal(200)
    clock.advance(302_000)
    expect(told(await send(headers))).deep.equal(refused(noDate))
  })

  it('hides a signature that it has verified before, and tries Proxy-Authorization first', async () => {
    const headers = { date, authorization: good() }
    expect((await send(headers)).status).equal(200)
    gateway.addCredential('hmacauth_credentials', bob, { username: 'other', secret: 'secret' })
    const both = await send({ ...headers, 'proxy-authorization': good('other') })
    expect(seen(both).headers).include({ 'x-credential-username': 'other' })
    configure({ hide_credentials: true })
    expect(seen(await send(headers)).headers).not.have.property('authorization')
  })

  it('applies a new username or secret, and a deleted credential or consumer, to the next request', async () => {
    const status = async (username: string, secret: string) =>
      (await send(signedByDate(username, secret))).status
    expect(await status('bobs', 'secret')).equal(200)
    gateway.catalog.put('hmacauth_credentials', { ...row, username: 'roberts' })
    expect([await status('bobs', 'secret'), await status('roberts', 'secret')]).deep.equal([403, 200])
    gateway.catalog.put('hmacauth_credentials', { ...row, secret: 'new' })
    expect([await status('bobs', 'secret'), await status('bobs', 'new')]).deep.equal([403, 200])
    gateway.catalog.remove('consumers', () => true)
    expect(told(await send(signedByDate('bobs', 'new')))).deep.equal(refused(unverifiable))
    gateway.catalog.remove('hmacauth_credentials', () => true)
    expect(await status('bobs', 'new')).equal(403)
  })

  it('responds with 503 while the credential cannot be looked up', async () => {
    gateway.catalog.onLookup = (key) => {
      if (key === 'hmacauth_credentials:bobs') throw new LookupUnavailable(key)
    }
    expect((await send({ date, authorization: good() })).status).equal(503)
  })

  it('accepts a signature made by openssl', async function () {
    const openssl = requireProgram(this, 'openssl')
    const target = '/a?x=%2f'
    const text = `date: ${date}\nhost: test\nGET ${target} HTTP/1.1`
    const args = ['dgst', '-sha1', '-hmac', 'secret', '-binary']
    const signature = execFileSync(openssl, args, { input: text }).toString('base64')
    const authorization = signingHeader('bobs', 'date host request-line', signature)
    expect((await send({ date, authorization }, target)).status).equal(200)
  })
})
