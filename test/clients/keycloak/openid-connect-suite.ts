// The recipes of docs/reference/plugins/openid-connect.md.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { audienceMapper } from '../../support/programs/keycloak-realm.ts'
import { until } from '../../support/wait.ts'
import { ManualPage } from './manual-page.ts'
import { claimsOf, echoOf, type Stage } from './stage.ts'

declare const document: { body: { innerHTML: string }; forms: [{ submit(): void }] }
declare const history: { back(): void }
declare const navigator: {
  serviceWorker: { register(url: string, options: object): Promise<unknown>; ready: Promise<unknown> }
}

/**
 * Troop accepts a token that has expired in transit, so a busy machine only makes the refresh come sooner.
 */
const shortLived = { attributes: { 'access.token.lifespan': '3' } }

export function openidConnectSuite(stageOf: () => Stage): void {
  const page = new ManualPage('plugins/openid-connect')
  const guide = new ManualPage('../guides/sign-in')
  const recipe = page.block('Sign-in with Keycloak', 'yaml')
  let stage: Stage

  /** Creates the client by following the steps of the guide that the recipe links to. */
  const putClient = (settings: JsonObject = {}) =>
    stage.realm.putClient('gateway', {
      redirectUris: [stage.localize(guide.code('http://127.0.0.1:8000/wiki/'))],
      ...settings,
    })

  describe('openid-connect with the recipe for a sign-in', () => {
    before(async () => {
      stage = stageOf()
      await stage.apply(recipe)
    })
    beforeEach(async () => {
      await putClient()
      await stage.browser.reset()
    })
    afterEach(() => {
      stage.upstream.answer = undefined
    })

    it('signs a user in, and gives the service the name and the access token on both nodes', async () => {
      const user = await stage.realm.addStaff()
      const shown = await stage.signIn('/wiki/page?a=1', user)
      expect(shown.url).equal(`${stage.gateway}/wiki/page?a=1`)
      for (const { headers } of [echoOf(shown), echoOf(await stage.open(`${stage.nodes[1].proxy}/wiki`))]) {
        expect(headers['x-user']).equal(user.username)
        expect(claimsOf(headers.authorization)).include({ typ: 'Bearer', sub: user.id })
        expect(headers).not.property('cookie')
      }
    })

    it('rejects a user without the role', async () => {
      const { status, text } = await stage.signIn('/wiki', await stage.realm.addUser())
      expect(status).equal(403)
      expect(text).include('The caller lacks the required roles')
    })

    it('uses each refresh token once, while both nodes get requests', async () => {
      await putClient(shortLived)
      const user = await stage.realm.addStaff()
      await stage.signIn('/wiki', user)
      const session = await stage.session()
      const accessTokens = new Set<unknown>()
      await until(async () => {
        const statuses = await Promise.all([1, 2, 3].map(() => stage.statuses('/wiki', session)))
        expect(statuses.flat()).deep.equal(Array(6).fill(200))
        return accessTokens.add(stage.upstream.seen.at(-1)?.headers.authorization).size === 4
      })
      const refreshes = await stage.realm.eventsOf(user, 'REFRESH_TOKEN')
      const used = refreshes.map(({ details }) => details.refresh_token_id)
      const issued = refreshes.map(({ details }) => details.updated_refresh_token_id)
      expect(new Set(used).size).least(2)
      expect(used.slice(1)).deep.equal(issued.slice(0, -1))
    })

    it('rejects a user at the first token refresh after the user has lost the role', async () => {
      await putClient(shortLived)
      const user = await stage.realm.addStaff()
      echoOf(await stage.signIn('/wiki', user))
      await stage.realm.setStaff(user, false)
      expect(await statusesOnceRefused()).deep.equal([403, 403])
    })

    it('ends a session whose refresh Keycloak rejects', async () => {
      await putClient(shortLived)
      const user = await stage.realm.addStaff()
      echoOf(await stage.signIn('/wiki', user))
      await stage.realm.ask('POST', `/users/${user.id}/logout`)
      expect(await statusesOnceRefused()).deep.equal([302, 302])
    })

    it('logs a user out on both nodes and at Keycloak', async () => {
      await stage.signIn('/wiki', await stage.realm.addStaff())
      const session = await stage.session()
      expect(await stage.statuses('/wiki', session)).deep.equal([200, 200])
      await logOut()
      expect(await stage.statuses('/wiki', session)).deep.equal([302, 302])
      expect(await stage.open('/wiki')).include({ asksForPassword: true })
    })

    it('returns to the page when the user presses Back after the sign-in', async () => {
      const user = await stage.realm.addStaff()
      await stage.signIn('/wiki/page?a=1', user)
      await stage.browser.follow(() => history.back())
      expect(echoOf(await stage.shown()).url).equal('/page?a=1')
      // Keycloak has sent a second code to the callback, and Troop has not redeemed that one.
      expect(await stage.realm.eventsOf(user, 'LOGIN')).length(2)
      expect(await stage.realm.eventsOf(user, 'CODE_TO_TOKEN')).length(1)
    })

    it('signs a user in again through a service worker, after the session has ended', async () => {
      const user = await stage.realm.addStaff()
      await stage.signIn('/wiki/', user)
      await installServiceWorker()
      expect(echoOf(await stage.open('/wiki/page')).headers['sec-fetch-dest']).equal('empty')
      await logOut()
      const { url, headers } = echoOf(await stage.signIn('/wiki/page', user))
      expect([url, headers['x-user']]).deep.equal(['/page', user.username])
    })

    async function statusesOnceRefused(): Promise<number[]> {
      const session = await stage.session()
      await until(async () => !(await stage.statuses('/wiki', session)).includes(200))
      return stage.statuses('/wiki', session)
    }

    async function logOut(): Promise<void> {
      await stage.browser.follow(() => {
        document.body.innerHTML = '<form method="post" action="/wiki/logout"></form>'
        document.forms[0].submit()
      })
      expect((await stage.shown()).text).include('You are logged out')
    }

    async function installServiceWorker(): Promise<void> {
      stage.upstream.answer = (_request, response) =>
        response
          .writeHead(200, { 'Content-Type': 'text/javascript' })
          .end("addEventListener('fetch', (event) => event.respondWith(fetch(event.request)))")
      await stage.browser.run(async () => {
        await navigator.serviceWorker.register('/wiki/worker.js', { scope: '/wiki/' })
        await navigator.serviceWorker.ready
      })
      stage.upstream.answer = undefined
    }
  })

  describe('openid-connect with the advice for back-channel logout', () => {
    before(async () => {
      stage = stageOf()
      await stage.apply(
        recipe.replace(/^( +)issuer:/m, `$1${page.code('backchannel_logout_uri_suffix: ')}\n$&`),
      )
    })
    beforeEach(() => stage.browser.reset())

    /** The browser signs in on the first node, and Keycloak calls the second. */
    async function statusesAfterLogout(frontchannelLogout: boolean): Promise<number[]> {
      const url = page.code('https://example.com/wiki/').replace('https://example.com', stage.nodes[1].proxy)
      await putClient({ frontchannelLogout, attributes: { 'backchannel.logout.url': url } })
      await stage.signIn('/wiki', await stage.realm.addStaff())
      const session = await stage.session()
      expect(await stage.statuses('/wiki', session)).deep.equal([200, 200])
      await stage.logOutAtKeycloak()
      return stage.statuses('/wiki', session)
    }

    it('ends the session on both nodes after a logout at Keycloak', async () => {
      expect(await statusesAfterLogout(false)).deep.equal([302, 302])
    })

    it('gets no logout token while "Front channel logout" is on, as the manual warns', async () => {
      expect(await statusesAfterLogout(true)).deep.equal([200, 200])
    })
  })

  describe('openid-connect with the recipe for programs', () => {
    before(async () => {
      stage = stageOf()
      await stage.realm.ask('POST', '/client-scopes', { name: 'stock:read', protocol: 'openid-connect' })
      await stage.apply(page.block('Bearer tokens for API clients', 'yaml'))
    })

    async function statusesOf(audience: string, scope: string): Promise<number[]> {
      await stage.realm.putClient('program', {
        serviceAccountsEnabled: true,
        optionalClientScopes: ['stock:read'],
        protocolMappers: [audienceMapper(audience)],
      })
      const { access_token } = await stage.realm.grant('program', { grant_type: 'client_credentials', scope })
      return stage.statuses('/stock', { headers: { authorization: `Bearer ${access_token}` } })
    }

    it('admits a token with the audience and the scope', async () => {
      expect(await statusesOf('stock', 'stock:read')).deep.equal([200, 200])
    })

    it('rejects a token for another audience, and one without the scope', async () => {
      expect(await statusesOf('billing', 'stock:read')).deep.equal([403, 403])
      expect(await statusesOf('stock', 'openid')).deep.equal([403, 403])
    })
  })
}
