// All kinds of credentials, for tests that apply to each: how to create and send them.
import type { JsonObject } from '../../../src/base/json.ts'
import { basic } from '../model/passwords.ts'
import { signedByDate } from './signing.ts'
import { signedToken } from './token.ts'

export interface CredentialKind {
  /** True for a credential of Kong 3 (routes), false for one of Kong 0.8 (APIs). */
  readonly isForRoutes?: true
  /** Whether it can have a `ttl`. */
  readonly expires?: true
  /** Plugin that requires the credential. */
  readonly plugin: string
  /** Plugin that identifies the consumer first, if this one does not. */
  readonly after?: string
  /** Configuration that accepts only credentials with this name, if the plugin needs one. */
  readonly config?: (name: string) => JsonObject
  /** Last path segment under the consumer. Default: the plugin's name. */
  readonly path?: string
  readonly entity: string
  /** Prefix of the cache key, before the credential's name. */
  readonly family?: string
  /** Attribute that identifies the credential. */
  readonly name: string
  /** Attribute that authenticates the client, unless the name does. */
  readonly secret?: string
  /** True if several consumers may have a credential with the same name. */
  readonly isShared?: boolean
  /** Row that the consumer needs first, with its last path segment. */
  readonly needs?: (consumer: string) => { readonly path: string; readonly attributes: JsonObject }
  /** Collection, unless it is under the consumer. The attribute `owner` refers to the row of `needs`. */
  readonly collection?: { readonly path: string; readonly owner: string; readonly attributes: JsonObject }
  /** Status of a request without a valid credential. */
  readonly refused: number
  /** Returns request headers with the credential, valid for some minutes. */
  show(shown: Shown): Readonly<Record<string, string>>
}

export interface Shown {
  readonly name: string
  readonly secret: string
  /** Consumer name, for plugins that need another one to identify the consumer. */
  readonly by: string
}

const ofApis: readonly CredentialKind[] = [
  {
    plugin: 'key-auth',
    entity: 'keyauth_credentials',
    family: 'keyauth_credentials',
    name: 'key',
    refused: 403,
    show: ({ name }) => ({ apikey: name }),
  },
  {
    plugin: 'basic-auth',
    entity: 'basicauth_credentials',
    family: 'basicauth_credentials',
    name: 'username',
    secret: 'password',
    refused: 403,
    show: ({ name, secret }) => ({ authorization: basic(name, secret) }),
  },
  {
    plugin: 'hmac-auth',
    entity: 'hmacauth_credentials',
    family: 'hmacauth_credentials',
    name: 'username',
    secret: 'secret',
    refused: 403,
    show: ({ name, secret }) => signedByDate(name, secret),
  },
  {
    plugin: 'jwt',
    entity: 'jwt_secrets',
    family: 'jwtauth_credentials',
    name: 'key',
    secret: 'secret',
    refused: 403,
    show: ({ name, secret }) => ({ authorization: `Bearer ${signedToken({ iss: name }, secret)}` }),
  },
  {
    plugin: 'oauth2',
    entity: 'oauth2_tokens',
    family: 'oauth2_token',
    name: 'access_token',
    needs: (consumer) => ({
      path: 'oauth2',
      attributes: { name: `an app of ${consumer}`, redirect_uri: ['https://app.test/'] },
    }),
    collection: { path: '/oauth2_tokens', owner: 'credential_id', attributes: { expires_in: 0 } },
    refused: 401,
    show: ({ name }) => ({ authorization: `Bearer ${name}` }),
  },
  {
    plugin: 'acl',
    after: 'key-auth',
    path: 'acls',
    entity: 'acls',
    name: 'group',
    isShared: true,
    config: (name) => ({ whitelist: [name] }),
    needs: (consumer) => ({ path: 'key-auth', attributes: { key: `key of ${consumer}` } }),
    refused: 403,
    show: ({ by }) => ({ apikey: `key of ${by}` }),
  },
]

/** Excludes ACL groups, whose requests are also rejected for lack of a key (entity-changes.test.ts). */
const ofRoutes = ofApis
  .filter(({ isShared }) => !isShared)
  .map(
    (kind): CredentialKind => ({
      ...kind,
      isForRoutes: true,
      entity: `gateway_${kind.entity}`,
      refused: 401,
      ...(['key-auth', 'oauth2'].includes(kind.plugin) && { expires: true }),
      ...(kind.plugin === 'oauth2' && {
        config: () => ({ enable_client_credentials: true, global_credentials: true }),
        needs: (consumer) => ({ path: 'oauth2', attributes: { name: `an app of ${consumer}` } }),
        collection: { path: '/oauth2_tokens', owner: 'credential', attributes: { expires_in: 0 } },
      }),
      ...(kind.family !== undefined && { family: `gateway_${kind.entity}_${kind.name}` }),
    }),
  )

export const credentialKinds: readonly CredentialKind[] = [...ofApis, ...ofRoutes]
