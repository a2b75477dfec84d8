import { createHmac } from 'node:crypto'
import { expect } from 'chai'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { RoutePlugin } from '../../../support/plugins/route-plugin.ts'

const now = 1_800_000_000

describe('standard-webhooks', () => {
  let plugin: RoutePlugin
  before(async () => {
    const pluginClock = new ManualClock()
    pluginClock.advance(now * 1000)
    plugin = await RoutePlugin.start('standard-webhooks', { pluginClock })
  })
  after(() => plugin?.stop())
  beforeEach(() => plugin.configure({ secret_v1: 's3cret' }))

  const sign = (key: string | Buffer, body: string, time = now) =>
    `v1,${createHmac('sha256', key).update(`m1.${time}.${body}`).digest('base64')}`
  const post = async (signature: string, body = '{"ä":1}', time = now) => {
    const headers = ['webhook-id', 'm1', 'webhook-timestamp', String(time), 'webhook-signature', signature]
    return (await plugin.send('/', headers, { method: 'POST', body })).status
  }

  it('accepts only signed requests, with their body', async () => {
    const body = '{"ä":1}'
    expect(await post(sign('s3cret', body))).equal(200)
    expect(plugin.upstream.seen.at(-1)?.body).equal(body)
    expect(await post(sign('other', body))).equal(400)
    expect(await post(sign('s3cret', body), '{"ä":2}')).equal(400)
    expect(await post(sign('s3cret', body).replace('v1', 'v2'))).equal(400)
    const response = await plugin.send('/', ['Accept', 'text/plain'], { method: 'POST', body })
    expect([response.status, response.body]).match(/^400,Bad request\nrequest_id: /)
  })

  it('accepts one of several signatures, as senders send them while a secret changes', async () => {
    expect(await post(`${sign('old', '{"ä":1}')} v1a,x ${sign('s3cret', '{"ä":1}')}`)).equal(200)
  })

  it('gives the service no id but the signed one', async () => {
    const signed = [
      'webhook-id',
      'm1',
      'webhook-timestamp',
      String(now),
      'webhook-signature',
      sign('s3cret', ''),
    ]
    expect((await plugin.send('/', [...signed, 'webhook-id', 'm2'])).status).equal(400)
    expect((await plugin.send('/', [...signed, 'webhook_id', 'm2'])).status).equal(200)
    expect(plugin.upstream.seen.at(-1)?.headers).not.have.property('webhook_id')
  })

  it('rejects the start of a signed body as the fraction of its timestamp', async () => {
    expect(await post(sign('s3cret', '5.99'), '99', now + 0.5)).equal(400)
  })

  it('reads a long body once for any number of signatures', async () => {
    const start = process.cpuUsage()
    expect(await post('v1, '.repeat(3000), 'x'.repeat(2 ** 20))).equal(400)
    // Reading it once per signature takes about 2.5 s of CPU time, and reading it once takes 0.1 s.
    expect(process.cpuUsage(start).user).below(1_500_000)
  })

  it('accepts the secret as senders show it, with its bytes in base64', async () => {
    const key = Buffer.from('0123456789abcdef')
    await plugin.configure({ secret_v1: `whsec_${key.toString('base64')}` })
    expect(await post(sign(key, '{"ä":1}'))).equal(200)
    expect(await post(sign(`whsec_${key.toString('base64')}`, '{"ä":1}'))).equal(200)
    expect(await post(sign('s3cret', '{"ä":1}'))).equal(400)
  })

  it('accepts a secret in base64 without the prefix', async () => {
    const key = Buffer.from('0123456789abcdef')
    await plugin.configure({ secret_v1: key.toString('base64') })
    expect(await post(sign(key, '{"ä":1}'))).equal(200)
  })

  it('decodes no secret that is only partly base64', async () => {
    for (const secret_v1 of ['!c2VjcmV0', 'c2VjcmV0!']) {
      await plugin.configure({ secret_v1 })
      expect([await post(sign('secret', '{}'), '{}'), await post(sign(secret_v1, '{}'), '{}')]).deep.equal([
        400, 200,
      ])
    }
  })

  it('rejects a request that lacks one of the three headers, or the MAC in its signature', async () => {
    const mac = createHmac('sha256', 's3cret').update(`.${now}.`).digest('base64')
    const timestamp = ['webhook-timestamp', String(now)]
    for (const headers of [
      ['webhook-id', '', ...timestamp, 'webhook-signature', `v1,${mac}`],
      ['webhook-id', 'm1', 'webhook-signature', sign('s3cret', '')],
      ['webhook-id', 'm1', ...timestamp],
    ])
      expect((await plugin.send('/', headers, { method: 'POST' })).status, String(headers)).equal(400)
    expect(await post('v1')).equal(400)
  })

  it('accepts a signed empty body', async () => {
    expect([await post(sign('s3cret', ''), ''), await post(sign('other', ''), '')]).deep.equal([200, 400])
  })

  it('never accepts an empty key', async () => {
    expect(await plugin.refusalOf({ secret_v1: 'whsec_' })).include('must have a key after whsec_')
    const row = await plugin.configure({ secret_v1: 'whsec_=' })
    expect(await post(sign('', '{"ä":1}'))).equal(400)
    plugin.setup.put('plugins', { ...row, config: { secret_v1: 'whsec_', tolerance_second: 300 } })
    for (const key of ['', 'whsec_']) expect(await post(sign(key, '{"ä":1}'))).equal(503)
  })

  it('checks the body as it was before request-transformer edited it', async () => {
    const edits = await plugin.setup.add('request-transformer', { add: { body: ['via:troop'] } })
    const headers = ['webhook-id', 'm1', 'webhook-timestamp', String(now), 'Content-Type', 'application/json']
    const signed = [...headers, 'webhook-signature', sign('s3cret', '{}')]
    const { status } = await plugin.send('/', signed, { method: 'POST', body: '{}' })
    plugin.setup.remove('plugins', edits)
    expect([status, plugin.upstream.seen.at(-1)?.body]).deep.equal([200, '{"via":"troop"}'])
  })

  it('reads the secret from the environment, and responds with 503 without it', async () => {
    process.env.TROOP_TEST_SECRET = 's3cret'
    await plugin.configure({ secret_v1: '{vault://env/troop-test-secret}' })
    expect(await post(sign('s3cret', '{"ä":1}'))).equal(200)
    delete process.env.TROOP_TEST_SECRET
    await plugin.configure({ secret_v1: '{vault://env/troop-test-secret}', tolerance_second: 299 })
    expect(await post(sign('{vault://env/troop-test-secret}', '{"ä":1}'))).equal(503)
  })

  it('rejects requests that are older or newer than the tolerance', async () => {
    await plugin.configure({ secret_v1: 's3cret', tolerance_second: 10 })
    const statuses = []
    for (const time of [now - 11, now - 10, now + 10, now + 11])
      statuses.push(await post(sign('s3cret', '{}', time), '{}', time))
    expect(statuses).deep.equal([400, 200, 200, 400])
  })
})
