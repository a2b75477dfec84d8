import { expect } from 'chai'
import { toStored } from '../../../../src/model/stored.ts'
import { keyAuth } from '../../../../src/plugins/shipped/key-auth/key-auth.ts'
import { keyauthCredentials } from '../../../../src/plugins/shipped/key-auth/keyauth-credentials.ts'
import { requestWith, SocketlessPlugin } from '../../../support/plugins/socketless-plugin.ts'

describe('the keys of key-auth', () => {
  const [unknown, missing] = ['401 Unauthorized', '401 No API key found in request']
  const reference = '{vault://env/key}'
  let plugin: SocketlessPlugin

  beforeEach(() => {
    plugin = new SocketlessPlugin(keyAuth)
    const consumer = plugin.add('consumers', { username: 'bob' }).id
    for (const key of ['right', reference]) plugin.add('keyauth_credentials', { consumer, key })
  })

  it('can follow Bearer at the start of Authorization, and nowhere else', async () => {
    await plugin.configure({ key_names: ['apikey', 'AUTHORIZATION'] })
    expect(await plugin.outcomeWith('Authorization', 'bearer \t right')).equal('bob')
    expect(await plugin.outcomeWith('Authorization', 'x Bearer right')).equal(unknown)
    expect(await plugin.outcomeWith('apikey', 'Bearer right')).equal(unknown)
    await plugin.configure()
    expect(await plugin.outcomeWith('apikey', 'Bearer right', 'Authorization', 'Bearer right')).equal(unknown)
  })

  it('are valid for the ttl with which they were written', async () => {
    await plugin.configure()
    const { id } = plugin.add('consumers', { username: 'ann' })
    plugin.add(
      'keyauth_credentials',
      toStored(keyauthCredentials, { id, consumer: { id }, key: 'brief', ttl: 1 }, 0),
    )
    plugin.clock.advance(999)
    expect(await plugin.outcomeWith('apikey', 'brief')).equal('ann')
    plugin.clock.advance(1)
    expect(await plugin.outcomeWith('apikey', 'brief')).equal(unknown)
  })

  it('are never a vault reference, even if an older version has stored one', async () => {
    await plugin.configure()
    expect(await plugin.outcomeWith('apikey', reference)).equal(unknown)
  })

  it('are in no header of any spelling without key_in_header', async () => {
    await plugin.configure({ key_names: ['api_key'], key_in_header: false })
    expect(await plugin.outcomeWith('Api-Key', 'right', 'api_key', 'right')).equal(missing)
  })

  it('need no body if a header has the first name of key_names, unless they must be hidden in the body too', async () => {
    const readBody = () => Promise.reject(new Error('the body was read'))
    const outcomeWith = (name: string) =>
      plugin
        .outcomeOf(
          requestWith([name, 'right', 'Content-Type', 'application/json', 'Content-Length', '2'], {
            readBody,
          }),
        )
        .catch(String)
    const config = { key_names: ['first', 'second'], key_in_body: true, hide_credentials: false }
    await plugin.configure(config)
    expect(await outcomeWith('first')).equal('bob')
    expect(await outcomeWith('second')).include('the body was read')
    await plugin.configure({ ...config, hide_credentials: true })
    expect(await outcomeWith('first')).include('the body was read')
  })

  it('remove the anonymous marker if they are valid, and have their identifier replaced by it otherwise', async () => {
    plugin.add('consumers', { username: 'guest' })
    await plugin.configure({ anonymous: 'guest' })
    for (const [key, marks] of [
      ['right', [false, true]],
      ['wrong', [true, false]],
    ] as const) {
      const request = requestWith([
        'apikey',
        key,
        'X-Anonymous-Consumer',
        'true',
        'X-Credential-Identifier',
        'old',
      ])
      await plugin.outcomeOf(request)
      expect(
        ['x-anonymous-consumer', 'x-credential-identifier'].map((name) => request.headers.has(name)),
      ).deep.equal(marks)
    }
  })

  it('identify nobody once their consumer is deleted', async () => {
    await plugin.configure()
    plugin.catalog.remove('gateway_consumers', () => true)
    expect(await plugin.outcomeWith('apikey', 'right')).equal(unknown)
  })

  it('cause no log line in troop explain if the anonymous consumer does not exist', async () => {
    await plugin.configure({ anonymous: 'nobody' })
    expect([await plugin.explain(requestWith()), plugin.lines]).deep.equal([
      ['500 An unexpected error occurred'],
      [],
    ])
  })
})
