import { createHash, createHmac } from 'node:crypto'
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { type Seen, Upstream } from '../../../../src/testing/upstream.ts'
import { signingHeader } from '../../../support/plugins/signing.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { ModelSetup, route } from '../../../support/proxy/models.ts'
import { ask } from '../../../support/proxy/raw-http.ts'

const unverifiable = 'HMAC signature cannot be verified'
const noDate = `${unverifiable}, a valid date or x-date header is required for HMAC Authentication`
const mismatch = 'HMAC signature does not match'
const longAgo = 'Mon, 01 Jan 2024 00:00:00 GMT'

describe('hmac-auth for a route', () => {
  let upstream: Upstream
  let gateway: TestGateway
  let setup: ModelSetup
  let date: string

  beforeEach(async () => {
    date = new Date().toUTCString()
    upstream = await new Upstream().start()
    gateway = await new TestGateway().start()
    setup = new ModelSetup(route, gateway, upstream)
    setup.addCredential('hmacauth_credentials', setup.addConsumer('bob'), {
      username: 'bobs',
      secret: 'secret',
    })
  })
  afterEach(async () => {
    await gateway.stop()
    await upstream.stop()
  })

  const sign = (digest: string, names: string, text: string) => {
    const signature = createHmac(digest, 'secret').update(text).digest('base64')
    return signingHeader('bobs', names, signature).replace('sha1', digest)
  }
  const outcome = async (headers: Readonly<Record<string, string>>, target = '/', body?: string) => {
    const sent = ['Host', 'test', 'Date', date, ...Object.entries(headers).flat()]
    const method = body === undefined ? 'GET' : 'POST'
    const reply = await ask(gateway.port, target, { method, headers: sent, ...(body && { body }) })
    if (reply.status === 200) return (JSON.parse(reply.body) as Seen).headers['x-consumer-username']
    expect([reply.status, reply.headers['www-authenticate']]).deep.equal([401, 'hmac'])
    return JSON.parse(reply.body).message
  }

  it('verifies by the algorithm that the client specifies, if it is configured', async () => {
    await setup.add('hmac-auth')
    for (const digest of ['sha1', 'sha256', 'sha384', 'sha512']) {
      const authorization = sign(digest, 'date', `date: ${date}`)
      expect(await outcome({ authorization }), digest).equal('bob')
      const other = authorization.replace(digest, digest === 'sha1' ? 'sha256' : 'sha1')
      expect(await outcome({ authorization: other })).equal(mismatch)
    }
    expect(await outcome({})).equal('Unauthorized')
  })

  it('hides only signatures from the service of an anonymous caller', async () => {
    await setup.add('hmac-auth', { hide_credentials: true, anonymous: String(setup.addConsumer('guest').id) })
    const passed = async (value: string) => {
      const { body } = await ask(gateway.port, '/', { headers: ['Host', 'test', 'Authorization', value] })
      return (JSON.parse(body) as Seen).headers.authorization
    }
    expect(await passed('Bearer mine')).equal('Bearer mine')
    const signed = sign('sha256', 'date', 'other text')
    for (const value of [signed, `prefix ${signed}`, 'HMAC signature="alone"'])
      expect(await passed(value), value).equal(undefined)
  })

  it('verifies the method and the target', async () => {
    await setup.add('hmac-auth')
    const text = `date: ${date}\n@request-target: get /a?b=%2F`
    const authorization = sign('sha256', 'date @request-target', text)
    expect(await outcome({ authorization }, '/a?b=%2F')).equal('bob')
    expect(await outcome({ authorization }, '/a?b=/')).equal(mismatch)
  })

  it('rejects other algorithms than the configured ones, and unsigned headers that have to be signed', async () => {
    await setup.add('hmac-auth', { algorithms: ['hmac-sha512'], enforce_headers: ['date', 'x-a'] })
    const text = `date: ${date}\nx-a: 1`
    const signed = (digest: string, names = 'date x-a') => ({
      'x-a': '1',
      authorization: sign(digest, names, names === 'date' ? `date: ${date}` : text),
    })
    expect(await outcome(signed('sha512'))).equal('bob')
    expect(await outcome(signed('sha256'))).equal(unverifiable)
    expect(await outcome(signed('sha512', 'date'))).equal(unverifiable)
  })

  it('rejects a verified signature in a repeated header, and once its algorithm is not allowed', async () => {
    const plugin = await setup.add('hmac-auth')
    const authorization = sign('sha1', 'date', `date: ${date}`)
    expect(await outcome({ authorization })).equal('bob')
    expect(await outcome({ authorization, Authorization: 'other' })).equal(unverifiable)
    const config = { ...(plugin.config as JsonObject), algorithms: ['hmac-sha512'] }
    setup.put('plugins', { ...plugin, config })
    expect(await outcome({ authorization })).equal(unverifiable)
  })

  it('rejects an enforced date that is old or missing, although Date is recent', async () => {
    await setup.add('hmac-auth', { enforce_headers: ['x-date'] })
    const authorization = sign('sha256', 'x-date', `x-date: ${longAgo}`)
    expect(await outcome({ 'x-date': longAgo, authorization })).equal(noDate)
    expect(await outcome({ authorization: sign('sha256', 'x-date', 'x-date:') })).equal(noDate)
  })

  const digestOf = (algorithm: string, body: string) => createHash(algorithm).update(body).digest('base64')
  const signedWith = (name: string, value: string) => ({
    [name]: value,
    authorization: sign('sha256', `date ${name}`, `date: ${date}\n${name}: ${value}`),
  })

  it('compares the body with a signed digest, in the forms that clients use', async () => {
    await setup.add('hmac-auth')
    const [sha256, sha512] = [digestOf('sha256', 'one'), digestOf('sha512', 'one')]
    for (const signed of [
      signedWith('digest', `SHA-256=${sha256}`),
      signedWith('Digest', `unixsum=30637, sha-512=${sha512}`),
      signedWith('content-md5', digestOf('md5', 'one')),
      signedWith('digest', `SHA256=${Buffer.from(sha256, 'base64').toString('hex')}`),
      signedWith('content-digest', `sha-256=:${sha256}:, sha-512=:${sha512}:`),
    ]) {
      expect(await outcome(signed, '/', 'one')).equal('bob')
      expect(await outcome(signed, '/', 'two')).equal(mismatch)
      expect(await outcome(signed)).equal(mismatch)
    }
    expect(await outcome(signedWith('digest', 'unixsum=30637'), '/', 'one')).equal(mismatch)
  })

  it('requires a signed digest for a body with validate_request_body', async () => {
    await setup.add('hmac-auth', { validate_request_body: true })
    const digest = `SHA-256=${digestOf('sha256', 'one')}`
    expect(await outcome(signedWith('digest', digest), '/', 'one')).equal('bob')
    const authorization = sign('sha256', 'date', `date: ${date}`)
    expect(await outcome({ authorization })).equal('bob')
    expect(await outcome({ authorization }, '/', 'one')).equal(mismatch)
    expect(await outcome({ authorization, digest }, '/', 'one')).equal(mismatch)
  })
})
