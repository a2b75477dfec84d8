// Sends each kind of JWT that Keycloak signs as a bearer token to each way in which the two plugins verify
// tokens.
import { expect } from 'chai'
import { stringify } from 'yaml'
import type { JsonObject } from '../../../src/base/json.ts'
import { clientSecret } from '../../support/programs/keycloak-realm.ts'
import { signedTokens } from './signed-tokens.ts'
import { claimsOf, type Stage } from './stage.ts'

const issuer = 'http://127.0.0.1:8180/realms/company'
const client = { client_id: 'gateway', client_secret: clientSecret, timeout: 60_000 }
const required = {
  'openid-connect': { issuer, ...client },
  oidc: { discovery: `${issuer}/.well-known/openid-configuration`, ...client },
}
const introspection_endpoint = `${issuer}/protocol/openid-connect/token/introspect`

type Configuration = readonly [plugin: keyof typeof required, config: JsonObject]

const forAccessTokens: readonly Configuration[] = [
  ['openid-connect', {}],
  ['openid-connect', { audience_required: ['gateway'] }],
  ['openid-connect', { auth_methods: ['bearer'] }],
  ['openid-connect', { auth_methods: ['introspection'] }],
  ['oidc', { introspection_endpoint }],
  ['oidc', { introspection_endpoint, use_jwks: 'yes' }],
  ['oidc', { bearer_only: 'yes' }],
  ['oidc', { bearer_only: 'yes', use_jwks: 'yes' }],
]
/** These two settings exist for ID tokens. */
const forIdTokens: readonly Configuration[] = [
  ['openid-connect', { id_token_audiences: ['gateway'] }],
  ['oidc', { bearer_jwt_auth_enable: 'yes' }],
]

export function bearerSuite(stageOf: () => Stage): void {
  describe("Keycloak's JWTs as bearer tokens", () => {
    let stage: Stage
    let tokens: Record<string, string>

    before(async () => {
      stage = stageOf()
      tokens = await signedTokens(stage)
    })

    const byKind = <T>(valueFor: (token: string, kind: string) => T) =>
      Object.fromEntries(Object.entries(tokens).map(([kind, token]) => [kind, valueFor(token, kind)]))
    const passingOnly = (kinds: RegExp) => byKind((_token, kind) => (kinds.test(kind) ? 200 : 401))

    async function statusesWith([name, config]: Configuration): Promise<Record<string, number>> {
      const plugins = [{ name, config: { ...required[name], ...config } }]
      const routes = [{ name: 'api', paths: ['/api'], plugins }]
      await stage.apply(stringify({ services: [{ name: 'api', url: 'http://127.0.0.1:8009', routes }] }))
      const statuses: Record<string, number> = {}
      for (const [kind, token] of Object.entries(tokens)) {
        const headers = { authorization: `Bearer ${token}` }
        statuses[kind] = (await stage.nodes[0].call('/api', { headers, redirect: 'manual' })).status
      }
      return statuses
    }

    it('include every kind of token that Keycloak signs', () => {
      expect(byKind(claimsOf)).containSubset({
        'access token of a user': { typ: 'Bearer' },
        'access token of a program': { typ: 'Bearer', client_id: 'gateway' },
        'ID token of a sign-in': { typ: 'ID', aud: 'gateway', nonce: 'once' },
        'ID token without a nonce': { typ: 'ID', aud: 'gateway' },
        'refresh token': { typ: 'Refresh' },
        'offline token': { typ: 'Offline' },
        'logout token': { typ: 'Logout', aud: 'gateway' },
        'user info': { aud: 'gateway', given_name: 'Ann' },
        'authorization response with an error': { aud: 'gateway', error: 'login_required' },
        'authorization response with a code': { aud: 'gateway' },
        'action token': { typ: 'execute-actions' },
        'identity cookie': { typ: 'Serialized-ID' },
        'token for the registration of clients': { typ: 'InitialAccessToken' },
      })
    })

    for (const configuration of forAccessTokens) {
      it(`pass ${titleOf(configuration)} only if they are access tokens`, async () => {
        expect(await statusesWith(configuration)).deep.equal(passingOnly(/^access token/))
      })
    }

    for (const configuration of forIdTokens) {
      it(`pass ${titleOf(configuration)} only if they are access tokens or ID tokens`, async () => {
        expect(await statusesWith(configuration)).deep.equal(passingOnly(/^(access|ID) token/))
      })
    }

    it('are ignored by oidc with its defaults, which redirects to the sign-in', async () => {
      expect(await statusesWith(['oidc', {}])).deep.equal(byKind(() => 302))
    })
  })
}

function titleOf([plugin, config]: Configuration): string {
  const settings = Object.entries(config).map(([name, value]) =>
    name === 'auth_methods' ? `the method ${value}` : name,
  )
  return `${plugin} with ${settings.join(' and ') || 'its defaults'}`
}
