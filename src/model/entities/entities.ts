import type { Entity } from '../schema.ts'
import { acls } from './acls.ts'
import { basicauthCredentials } from './basicauth-credentials.ts'
import { caCertificates } from './ca-certificates.ts'
import { certificates } from './certificates.ts'
import { consumers } from './consumers.ts'
import { hmacauthCredentials } from './hmacauth-credentials.ts'
import { jwtSecrets } from './jwt-secrets.ts'
import { keySets } from './key-sets.ts'
import { keyauthCredentials } from './keyauth-credentials.ts'
import { keys } from './keys.ts'
import { oauth2AuthorizationCodes } from './oauth2-authorization-codes.ts'
import { oauth2Credentials } from './oauth2-credentials.ts'
import { oauth2Tokens } from './oauth2-tokens.ts'
import { type PluginType, pluginsOf } from './plugins.ts'
import { routes } from './routes.ts'
import { services } from './services.ts'
import { sessions } from './sessions.ts'
import { snis } from './snis.ts'
import { targets } from './targets.ts'
import { upstreams } from './upstreams.ts'
import { vaults } from './vaults.ts'

/** All entities by their names, in the order that references need. */
export function entitiesWith(plugins: readonly PluginType[]) {
  return {
    vaults,
    ca_certificates: caCertificates,
    certificates,
    snis,
    key_sets: keySets,
    keys,
    upstreams,
    targets,
    services,
    routes,
    consumers,
    plugins: pluginsOf(plugins),
    keyauth_credentials: keyauthCredentials,
    basicauth_credentials: basicauthCredentials,
    hmacauth_credentials: hmacauthCredentials,
    jwt_secrets: jwtSecrets,
    oauth2_credentials: oauth2Credentials,
    acls,
    oauth2_authorization_codes: oauth2AuthorizationCodes,
    oauth2_tokens: oauth2Tokens,
    sessions,
  } satisfies Readonly<Record<string, Entity>>
}
