// The recipe of docs/reference/plugins/forward-auth.md for oauth2-proxy, with Keycloak as its issuer.
import { expect } from 'chai'
import { clientSecret } from '../../support/programs/keycloak-realm.ts'
import { requireProgram } from '../../support/programs/program.ts'
import { ServerProcess } from '../../support/programs/server-process.ts'
import { ManualPage } from './manual-page.ts'
import { echoOf, type Stage } from './stage.ts'

export function oauth2ProxySuite(stageOf: () => Stage): void {
  const page = new ManualPage('plugins/forward-auth')
  const recipe = page.block('oauth2-proxy', 'yaml')
  let stage: Stage
  let proxy: ServerProcess | undefined

  /** Runs the manual's command in a shell, with further `flags`. */
  async function startProxy(context: Mocha.Context, ...flags: readonly string[]): Promise<void> {
    const program = requireProgram(context, 'oauth2-proxy')
    const command = [page.block('oauth2-proxy', 'sh').replace(/^oauth2-proxy/, 'exec "$0"'), ...flags].join(
      ' ',
    )
    stage = stageOf()
    await stage.realm.putClient('gateway', {
      redirectUris: [stage.localize(page.code('http://127.0.0.1:8000/oauth2/'))],
    })
    proxy = await ServerProcess.start('env', (port) => [
      `ISSUER=${stage.realm.issuer}`,
      `CLIENT_SECRET=${clientSecret}`,
      `COOKIE_SECRET=${'5e'.repeat(16)}`,
      'sh',
      '-uc',
      stage.localize(command, { 4180: port }),
      program,
    ])
  }

  const apply = (text: string) => stage.apply(text, { 4180: Number(proxy?.port) })

  describe('forward-auth with the recipe for oauth2-proxy', () => {
    before(async function () {
      await startProxy(this)
      await apply(recipe)
    })
    after(() => proxy?.stop())
    beforeEach(() => stage.browser.reset())

    it("signs a user in, returns to the page, and passes the user's name to the service", async () => {
      const user = await stage.realm.addUser()
      const shown = await stage.signIn('/wiki/page?a=1', user)
      expect(shown.url).equal(`${stage.gateway}/wiki/page?a=1`)
      expect(echoOf(shown).headers).include({
        'x-auth-request-user': user.id,
        'x-auth-request-email': user.email,
      })
    })

    it('passes a request with a body on both nodes, until the user signs out', async () => {
      await stage.signIn('/wiki', await stage.realm.addUser())
      const post = async () =>
        stage.statuses('/wiki', { ...(await stage.session()), method: 'POST', body: 'text' })
      expect(await post()).deep.equal([200, 200])
      expect(stage.upstream.seen.at(-1)).include({ method: 'POST', body: 'text' })
      await stage.open('/oauth2/sign_out')
      expect(await post()).deep.equal([302, 302])
    })

    it('rejects a user of another email domain', async () => {
      expect(await stage.signIn('/wiki', await stage.realm.addUser('example.org'))).include({ status: 403 })
      expect(await stage.statuses('/wiki', await stage.session())).deep.equal([302, 302])
    })

    it('responds with 401 instead of a redirect, with the alternative path from the manual', async () => {
      await apply(recipe.replace(/(?<=uri: .*:4180)\/$/m, page.code('/oauth2/auth')))
      expect(await stage.statuses('/wiki')).deep.equal([401, 401])
    })
  })

  describe('forward-auth with the rules of oauth2-proxy about methods', () => {
    const preflight = {
      method: 'OPTIONS',
      headers: { origin: 'https://app.example.com', 'access-control-request-method': 'DELETE' },
    }

    before(function () {
      return startProxy(this, page.code('--skip-auth-route'), page.code('--skip-auth-preflight'))
    })
    after(() => proxy?.stop())
    beforeEach(() => apply(recipe))

    it('opens a path for GET, and for no other method', async () => {
      const headers = { 'x-auth-request-user': 'admin' }
      expect(await stage.statuses('/wiki/public/1', { headers })).deep.equal([200, 200])
      expect(stage.upstream.seen.at(-1)?.headers).not.property('x-auth-request-user')
      for (const method of ['DELETE', 'POST', 'PUT', 'PATCH'])
        expect(await stage.statuses('/wiki/public/1', { method }), method).deep.equal([302, 302])
      expect(await stage.statuses('/wiki/private')).deep.equal([302, 302])
    })

    it('lets a preflight pass', async () => {
      expect(await stage.statuses('/wiki/private', preflight)).deep.equal([200, 200])
      expect(stage.upstream.seen.at(-1)).include({ method: 'OPTIONS', url: '/private' })
    })

    it('applies both method rules incorrectly without preserve_method, as the manual warns', async () => {
      await apply(recipe.replace('preserve_method: true', ''))
      expect(await stage.statuses('/wiki/public/1', { method: 'DELETE' })).deep.equal([200, 200])
      expect(await stage.statuses('/wiki/private', preflight)).deep.equal([302, 302])
    })
  })
}
