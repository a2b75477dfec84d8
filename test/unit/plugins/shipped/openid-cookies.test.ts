// The cookies and redirects of a sign-in by openid-connect.
import { expect } from 'chai'
import { AttemptCookies } from '../../../../src/plugins/shipped/openid-connect/attempt-cookies.ts'
import {
  applySecrets,
  attemptCookie,
  sessionCookie,
} from '../../../../src/plugins/shipped/openid-connect/cookies.ts'
import {
  coversOptions,
  requestedOptionsOf,
} from '../../../../src/plugins/shipped/openid-connect/requested-options.ts'
import type { Settings } from '../../../../src/plugins/shipped/openid-connect/settings.ts'
import {
  callbackState,
  canShowPage,
  guessOriginalPage,
  isGatewayState,
  landingOf,
} from '../../../../src/plugins/shipped/openid-connect/sign-in.ts'
import { pluginRequest } from '../../../support/plugins/socketless-plugin.ts'

const settingsWith = (changes: Partial<Settings> = {}) =>
  ({ session_cookie_name: 's', session_cookie_same_site: 'Lax', ...changes }) as Settings
const withCookies = (cookies: string) => pluginRequest({ headers: ['Cookie', cookies] })

describe('the session cookie of openid-connect', () => {
  it('is Secure if browsers use HTTPS, unless the configuration decides', () => {
    const cases: [Partial<Settings>, encrypted: boolean, isSecure: boolean][] = [
      [{}, false, false],
      [{}, true, true],
      [{ session_cookie_secure: false }, true, false],
      [{ session_cookie_secure: true }, false, true],
      [{ redirect_uri: [] }, false, false],
      [{ redirect_uri: ['https://a.test/', 'https://b.test/'] }, false, true],
      [{ redirect_uri: ['https://a.test/', 'http://b.test/'] }, false, false],
    ]
    for (const [changes, encrypted, isSecure] of cases)
      expect(
        sessionCookie(pluginRequest({ encrypted }), settingsWith(changes), 'x'),
        JSON.stringify(changes),
      ).equal(`s=oidc.x; Path=/; HttpOnly${isSecure ? '; Secure' : ''}; SameSite=Lax`)
  })

  it('has the configured SameSite, while that of a sign-in is never Strict', () => {
    const cases = [
      ['Strict', '; SameSite=Strict', 'Lax'],
      ['None', '; SameSite=None', 'None'],
      ['Default', '', 'Lax'],
    ] as const
    for (const [session_cookie_same_site, ofSession, ofAttempt] of cases) {
      const settings = settingsWith({ session_cookie_same_site })
      expect(sessionCookie(pluginRequest(), settings, null)).equal(
        `s=; Max-Age=0; Path=/; HttpOnly${ofSession}`,
      )
      expect(attemptCookie(pluginRequest(), settings, 'a=b', 9)).equal(
        `a=b; Max-Age=9; Path=/; HttpOnly; SameSite=${ofAttempt}`,
      )
    }
  })

  it("is read three times at most, and removed without touching the service's cookies", () => {
    const cases: [sent: string, secrets: string[], left: string | undefined][] = [
      ['s=own;a=1', [], 's=own;a=1'],
      ['s=oidc.1', ['1'], undefined],
      ['s=own; s=oidc.1; as=oidc.2', ['1'], 's=own; as=oidc.2'],
      ['s=oidc.1; s=oidc.2; s=oidc.3; s=oidc.4', ['1', '2', '3'], undefined],
    ]
    for (const [sent, ...expected] of cases) {
      const request = withCookies(sent)
      expect([applySecrets(request, settingsWith()), request.headers.get('Cookie')]).deep.equal(expected)
    }
  })
})

describe('the cookies of a sign-in that is in progress', () => {
  const attempt = (state: string, jar: readonly string[] = []) =>
    new AttemptCookies(withCookies(jar.map((line) => line.split(';')[0]).join('; ')), settingsWith(), state)
  const begin = (state: string, target: string, jar: readonly string[] = []) =>
    attempt(state, jar).write({ secret: 'secret', target, wishes: ['a', 'b'] })
  const namesIn = (lines: readonly string[]) => lines.map((line) => line.split('=')[0])
  const pageOf = (length: number) => '/é?'.padEnd(length, 'x')

  it('restore a URL of up to 1,500 characters, or else its path, or else the root', () => {
    const cases: [target: string, cookies: number, kept?: string][] = [
      [pageOf(128), 1],
      [pageOf(129), 2],
      [pageOf(1500), 2],
      [pageOf(1501), 1, '/é'],
      ['/'.padEnd(1501, 'x'), 1, '/'],
    ]
    for (const [target, cookies, kept = target] of cases) {
      const jar = begin('state-01', target)
      expect(jar).length(cookies)
      expect(attempt('state-01', jar).read()).deep.equal({
        secret: 'secret',
        target: kept,
        wishes: ['a', 'b'],
      })
      expect(attempt('state-02', jar).read()).equal(undefined)
    }
  })

  it('keep the long URLs of three parallel sign-ins, and each sign-in removes only its own at the end', () => {
    const states = ['state-01', 'state-02', 'state-03']
    const jar: string[] = []
    for (const state of states) jar.push(...begin(state, pageOf(200) + state, jar))
    for (const state of states) expect(attempt(state, jar).read()?.target).equal(pageOf(200) + state)
    expect(
      attempt('state-02', jar)
        .remove()
        .map((line) => line.split('; Path')[0]),
    ).deep.equal(['s_signin_state-02=; Max-Age=0', 's_signin_page2=; Max-Age=0'])
    expect(namesIn(begin('state-04', pageOf(200), jar))[0]).match(/^s_signin_page[123]$/)
  })

  it('last 15 minutes, and displace no cookies other than those of older sign-ins', () => {
    const others = ['t_signin_state-00=x', 's_signin_page1=x', 's_signin_state-000=x']
    const four = [1, 2, 3, 4].map((n) => `s_signin_state-0${n}=x`)
    const lines = begin('state-05-and-more', '/', [...others, ...four])
    expect(namesIn(lines)).deep.equal(['s_signin_state-05'])
    expect(lines[0]).include('; Max-Age=900;')
  })
})

describe('a request to openid-connect', () => {
  it('is a callback if it has a state with a code or an error', () => {
    const targets = ['/?state=s&code=c', '/?error=e&state=s', '/?state=s', '/?code=c', '/?state=&code=c', '/']
    const states = targets.map((target) => callbackState(pluginRequest({ target })))
    expect(states).deep.equal(['s', 's', undefined, undefined, undefined, undefined])
  })

  it("has a state of the gateway's form only with 43 characters of base64url", () => {
    const own = 'a-_'.padEnd(43, '0')
    const states = [own, `${own}-again`, `${own}0`, own.slice(1), `.${own}`, 'CA-again']
    expect(states.filter(isGatewayState)).deep.equal([own, `${own}-again`])
  })

  it('counts as able to show a page if it is for a window or a frame, but not for an image', () => {
    const shows = (...headers: string[]) => canShowPage(pluginRequest({ headers }))
    const destinations = ['document', 'iframe', 'frame', 'image', 'script']
    expect(destinations.filter((name) => shows('Sec-Fetch-Dest', name))).deep.equal([
      'document',
      'iframe',
      'frame',
    ])
    expect([shows('User-Agent', 'Mozilla/5.0'), shows('X-Requested-With', 'com.example.app')]).deep.equal([
      true,
      true,
    ])
  })

  it('is redirected from a stale callback to a nearby page on the same host', () => {
    const cases: [Partial<Settings>, path: string, page: string][] = [
      [{}, '/app/page', '/app/page'],
      [{}, '/cb', '/cb'],
      [{}, '//other.test', '/'],
      [{ redirect_uri: ['/app/callback'] }, '/app/callback', '/app/'],
      [{ isCommunity: true }, '/cb', '/'],
      [{ isCommunity: true }, '/app/', '/app'],
      [{ isCommunity: true }, '/app', '/app/'],
    ]
    for (const [changes, path, page] of cases)
      expect(guessOriginalPage(pluginRequest({ target: `${path}?code=c` }), settingsWith(changes))).equal(
        page,
      )
  })

  it('lands on login_redirect_uri only with the login_action redirect', () => {
    const cases: Partial<Settings>[] = [
      { login_action: 'redirect', login_redirect_uri: ['/home'] },
      { login_action: 'upstream', login_redirect_uri: ['/home'] },
      { login_action: 'redirect', login_redirect_uri: null },
    ]
    expect(cases.map((one) => landingOf(settingsWith(one), '/page'))).deep.equal(['/home', '/page', '/page'])
  })

  it('needs another sign-in only if its route asks the issuer for something new', () => {
    const parameter = (value: string) => ({
      authorization_query_args_names: ['acr'],
      authorization_query_args_values: [value],
    })
    const cases: [session: Partial<Settings>, route: Partial<Settings>, isEnough: boolean][] = [
      [{}, { scopes: ['openid'] }, true],
      [{ scopes: ['a', 'b'], audience: ['c'], ...parameter('d') }, {}, true],
      [{ scopes: ['a'] }, { scopes: ['a', 'b'] }, false],
      [{ scopes: ['a'] }, { audience: ['a'] }, false],
      [{ audience: ['a'] }, { audience: ['b'] }, false],
      [parameter('silver'), parameter('gold'), false],
    ]
    for (const [session, route, isEnough] of cases)
      expect(
        coversOptions(requestedOptionsOf(settingsWith(session)), requestedOptionsOf(settingsWith(route))),
        JSON.stringify(route),
      ).equal(isEnough)
  })

  it('needs no new sign-in after an upgrade', () => {
    const wishes = requestedOptionsOf(settingsWith({ audience: ['api'], search_user_info: true }))
    expect(coversOptions(['wqs9Xf', '3RIaq9', 'user-info'], wishes)).equal(true)
    expect(coversOptions(undefined, wishes), 'a session of 0.3.0').equal(true)
  })
})
