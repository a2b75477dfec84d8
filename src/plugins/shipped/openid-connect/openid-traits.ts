// The traits of openid-connect, which secret masking, undo and configuration files need.
import { type JsonObject, stringsIn } from '../../../base/json.ts'
import { anyValue, equals } from '../../../model/edition-defaults.ts'
import type { PluginTraits } from '../../../model/plugin-traits.ts'
import { clientIdOf } from '../../kit/openid/issuer-settings.ts'
import type { OpenidConfig } from './openid-fields.ts'
import { acceptsTokens, requiresAudience } from './settings.ts'

export const openidTraits: PluginTraits = {
  role: ({ consumer_claim }) =>
    (consumer_claim as string[] | null)?.length ? 'finds-consumers' : 'identifies',
  sentSecretNames: ({ upstream_access_token_header: access, upstream_id_token_header: id }) =>
    stringsIn([access ?? null, id ?? null]).map((name) => name.replace(/:.*/, '')),
  findUnsafe: (config) =>
    audienceSourceOf(config) === 'none'
      ? {
          field: 'audience_required',
          reason: "bearer tokens are rejected until you set your API's audience here, or set client_id",
        }
      : undefined,
  describeStricterCheck: (config) =>
    audienceSourceOf(config) === 'client'
      ? 'bearer tokens must be issued for client_id: set audience_required to accept those of other clients'
      : undefined,
  plainFields: [
    'issuer',
    'issuers_allowed',
    'introspection_endpoint',
    'scopes',
    'audience',
    'anonymous',
    'authorization_query_args_names',
    'authorization_query_args_values',
    'redirect_uri',
    'login_redirect_uri',
    'session_cookie_name',
    'authorization_endpoint',
    'token_endpoint',
    'userinfo_endpoint',
    'revocation_endpoint',
    'end_session_endpoint',
    'jwks_endpoint',
    'extra_jwks_uris',
    'unauthorized_redirect_uri',
    'session_cookie_domain',
    'upstream_user_info_header',
    'audience_required',
    'scopes_required',
    'roles_required',
    'groups_required',
    'id_token_audiences',
    'audience_claim',
    'scopes_claim',
    'roles_claim',
    'groups_claim',
    'consumer_claim',
    'credential_claim',
    'authenticated_groups_claim',
    'upstream_headers_claims',
    'upstream_headers_names',
    'upstream_access_token_header',
    'upstream_id_token_header',
    'logout_uri_suffix',
    'logout_redirect_uri',
    'backchannel_logout_uri_suffix',
  ],
  harmlessValues: {
    // Kong 3.2 renamed these fields.
    'config.authorization_cookie_httponly': equals(true),
    'config.authorization_cookie_lifetime': equals(600),
    'config.authorization_cookie_samesite': equals('off'),
    'config.session_cookie_httponly': equals(true),
    'config.session_cookie_lifetime': equals(3600),
    'config.session_cookie_samesite': equals('Lax'),
    'config.session_memcache_host': anyValue,
    'config.session_memcache_port': anyValue,
    'config.session_memcache_prefix': anyValue,
    'config.session_memcache_socket': anyValue,
    'config.session_redis_cluster_maxredirections': anyValue,
  },
}

/** Returns the source of the expected audience, if bearer tokens are accepted without `audience_required`. */
function audienceSourceOf(given: JsonObject): 'client' | 'none' | undefined {
  const config = given as OpenidConfig
  if (!acceptsTokens(config) || requiresAudience(config)) return undefined
  return clientIdOf(config) === undefined ? 'none' : 'client'
}
