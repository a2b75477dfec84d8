// The recipe of docs/reference/plugins/openid-connect.md#oidc.
import { expect } from 'chai'
import { ManualPage } from './manual-page.ts'
import { claimsOf, echoOf, type Stage } from './stage.ts'

declare const history: { back(): void }

export function oidcSuite(stageOf: () => Stage): void {
  describe('oidc with its recipe', () => {
    let stage: Stage

    before(async () => {
      stage = stageOf()
      // Keycloak compares exactly, and the community plugin comes back to `/wiki/` for `/wiki`.
      await stage.realm.putClient('gateway', { redirectUris: [`${stage.gateway}/wiki/`] })
      await stage.apply(new ManualPage('plugins/openid-connect').block('oidc', 'yaml'))
    })
    beforeEach(() => stage.browser.reset())

    it("signs a user in at the community plugin's redirect URI, and gives the service three headers", async () => {
      const user = await stage.realm.addUser()
      const shown = await stage.signIn('/wiki', user)
      expect(shown.url).equal(`${stage.gateway}/wiki`)
      const { headers } = echoOf(shown)
      const decoded = (name: string) => JSON.parse(atob(String(headers[name])))
      expect(decoded('x-userinfo')).include({ sub: user.id, email: user.email })
      expect(decoded('x-id-token')).include({ sub: user.id, typ: 'ID' })
      expect(claimsOf(headers['x-access-token'])).include({ sub: user.id, typ: 'Bearer' })
      expect(await stage.statuses('/wiki', await stage.session())).deep.equal([200, 200])
    })

    it("shows the service's page when the user presses Back after the sign-in", async () => {
      const user = await stage.realm.addUser()
      await stage.signIn('/wiki', user)
      await stage.browser.follow(() => history.back())
      expect(echoOf(await stage.shown()).headers['x-credential-identifier']).equal(user.id)
      expect(await stage.realm.eventsOf(user, 'LOGIN')).length(2)
    })

    it('allows unauthenticated access only to the path in the filters setting', async () => {
      expect(await stage.statuses('/wiki/health')).deep.equal([200, 200])
      expect(await stage.statuses('/wiki/health/more')).deep.equal([302, 302])
    })
  })
}
