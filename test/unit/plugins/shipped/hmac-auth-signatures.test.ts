import { createHmac } from 'node:crypto'
import { expect } from 'chai'
import { hmacAuth } from '../../../../src/plugins/shipped/hmac-auth/hmac-auth.ts'
import { isSignature, parseSignature } from '../../../../src/plugins/shipped/hmac-auth/signature.ts'
import { requestWith, SocketlessPlugin } from '../../../support/plugins/socketless-plugin.ts'

const unverifiable = '401 HMAC signature cannot be verified'
const noDate = `${unverifiable}, a valid date or x-date header is required for HMAC Authentication`
const mismatch = '401 HMAC signature does not match'
const nowMs = Date.UTC(2030, 0, 1)
const dateAt = (seconds: number) => new Date(nowMs + seconds * 1000).toUTCString()
const date = dateAt(0)

describe('signatures of hmac-auth', () => {
  let plugin: SocketlessPlugin
  let consumer: string

  beforeEach(async () => {
    plugin = new SocketlessPlugin(hmacAuth)
    plugin.clock.advance(nowMs)
    await plugin.configure()
    consumer = plugin.add('consumers', { username: 'bob' }).id
    plugin.add('hmacauth_credentials', { consumer, username: 'bobs', secret: 'secret' })
  })

  function signing(names: string, text: string, username = 'bobs', secret = 'secret'): string[] {
    const signature = createHmac('sha256', secret).update(text).digest('base64')
    return [
      'Authorization',
      `hmac username="${username}", algorithm="hmac-sha256", headers="${names}", signature="${signature}"`,
    ]
  }

  const signingDate = (names: string, text: string) => signing(`date ${names}`, `date: ${date}\n${text}`)

  it('are valid within clock_skew in both directions, by default for 300 seconds', async () => {
    for (const [clock_skew, limit] of [
      [null, 300],
      [10, 10],
    ] as const) {
      await plugin.configure({ clock_skew, algorithms: null, enforce_headers: null })
      const dates = [-limit - 1, -limit, limit, limit + 1].map(dateAt)
      const outcomes = dates.map((date) =>
        plugin.outcomeWith('Date', date, ...signing('date', `date: ${date}`)),
      )
      expect(await Promise.all(outcomes)).deep.equal([noDate, 'bob', 'bob', noDate])
    }
  })

  it('must cover exactly one recent date header', async () => {
    const signature = signing('date', `date: ${date}`)
    for (const name of ['Date', 'X-Date']) {
      expect(await plugin.outcomeWith(name, date, ...signing(name, `${name}: ${date}`))).equal('bob')
      expect(await plugin.outcomeWith(name, date, ...signing('a', 'a:'))).equal(noDate)
    }
    for (const dates of [[], ['Date', dateAt(-301)], ['Date', 'now'], ['Date', date, 'Date', date]])
      expect(await plugin.outcomeWith(...dates, ...signature), String(dates)).equal(noDate)
    expect(await plugin.outcomeWith('Authorization', 'hmac')).equal(noDate)
  })

  it('use only the date headers that they sign, in any letter case', async () => {
    const old = dateAt(-301)
    const dates = ['X-Date', date, 'Date', old]
    expect(await plugin.outcomeWith(...dates, ...signing('Date', `Date: ${old}`))).equal(noDate)
    expect(
      await plugin.outcomeWith(...dates, ...signing('date x-date', `date: ${old}\nx-date: ${date}`)),
    ).equal('bob')
  })

  it('are never valid for an unknown user or a credential without a secret', async () => {
    plugin.add('hmacauth_credentials', { consumer, username: 'empty', secret: '' })
    for (const username of ['empty', 'unknown'])
      expect(await plugin.outcomeWith('Date', date, ...signing('date', `date: ${date}`, username, ''))).equal(
        unverifiable,
      )
  })

  it('cover the request line in any HTTP version, and its target as the client sent it', async () => {
    const outcomeOf = (line: string) =>
      plugin.outcomeOf(
        requestWith(['Date', date, ...signingDate('request-line', line)], {}, { target: '/%C3%A9%41' }),
      )
    for (const version of ['1.0', '1.1', '2', '2.0'])
      expect(await outcomeOf(`GET /%C3%A9%41 HTTP/${version}`), version).equal('bob')
    expect(await outcomeOf('GET /é%41 HTTP/1.1')).equal('bob')
    for (const line of ['GET /éA HTTP/1.1', 'PUT /é%41 HTTP/1.1', 'GET /é%41 HTTP/0.9'])
      expect(await outcomeOf(line), line).equal(mismatch)
  })

  it('cover all values of a repeated header, however many headers they list', async () => {
    for (const count of [1, 8]) {
      const absent = Array.from({ length: count }, (_, i) => `h${i}`)
      const signature = signingDate(
        ['X-A', ...absent].join(' '),
        ['X-A: 1, 2', ...absent.map((name) => `${name}:`)].join('\n'),
      )
      expect(await plugin.outcomeWith('Date', date, 'x-a', '1', 'x-a', '2', ...signature)).equal('bob')
      expect(await plugin.outcomeWith('Date', date, 'x-a', '1', ...signature)).equal(mismatch)
    }
  })

  it('identify their credential to the service, and reach it unless they are hidden', async () => {
    for (const hide_credentials of [false, true]) {
      await plugin.configure({ hide_credentials })
      const request = requestWith(['Date', date, ...signingDate('a', 'a:')])
      await plugin.outcomeOf(request)
      expect([
        request.headers.get('x-credential-identifier'),
        request.headers.has('authorization'),
      ]).deep.equal(['bobs', !hide_credentials])
    }
  })

  it('can have any spacing between their parameters', () => {
    for (const space of ['', '  ']) {
      const value = ['Hmac', 'username="uu",', 'algorithm="aa",', 'headers="h i",', 'signature="ss"'].join(
        space,
      )
      expect(parseSignature(value, true)).deep.equal({
        username: 'uu',
        algorithm: 'aa',
        headers: ['h', 'i'],
        signature: 'ss',
      })
    }
    expect(['Bearer hmac x', 'hmacs x'].map(isSignature)).deep.equal([false, false])
  })
})
