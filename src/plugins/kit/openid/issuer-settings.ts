// The part of a configuration that concerns the calls to an issuer. The members have the names and forms of
// the fields of the plugin openid-connect, which explain them.

const endpointNames = ['authorization', 'token', 'userinfo', 'revocation', 'end_session'] as const

type StringList = readonly string[] | null

type Endpoints = {
  readonly [Name in (typeof endpointNames)[number] | 'introspection' | 'jwks' as `${Name}_endpoint`]?:
    | string
    | null
}

export interface IssuerSettings extends Endpoints {
  readonly issuer: string
  readonly issuers_allowed?: StringList
  readonly extra_jwks_uris?: StringList
  readonly client_id: StringList
  readonly client_secret: StringList
  readonly client_auth?: StringList
  readonly scopes: StringList
  readonly audience?: StringList
  readonly authorization_query_args_names?: StringList
  readonly authorization_query_args_values?: StringList
  readonly search_user_info?: boolean
  /** True if a grant is valid although the issuer rejects its token for the user info. */
  readonly isUserInfoOptional?: true
  readonly upstream_id_token_header?: string | null
  /** In seconds. */
  readonly leeway: number
  /** In milliseconds. */
  readonly timeout: number
  readonly ssl_verify: boolean
}

/** Returns the members of the discovery document that the configuration replaces. */
export function endpointsOf(settings: Endpoints): Record<string, string> {
  const given = endpointNames.map((name) => [`${name}_endpoint`, settings[`${name}_endpoint`]])
  return Object.fromEntries(given.filter(([, url]) => url))
}

export function clientIdOf({ client_id }: Pick<IssuerSettings, 'client_id'>): string | undefined {
  return client_id?.[0]
}
