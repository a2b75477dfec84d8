// Records who has logged in, and checks in later requests that their credential is still valid.

import { createHmac } from 'node:crypto'
import type { Row } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import type { View } from '../../../catalog/catalog.ts'
import { gatewayTables, hasExpired } from '../../../model/stored.ts'
import { lookupBy } from '../../../model/tables/define.ts'
import { isDigest, isOldHash } from '../../../model/tables/password-hash.ts'
import { isMeantAsReference } from '../../../model/tables/reference-text.ts'
import type { TypedRowsRequest } from '../../api/internal-request.ts'
import type { NodeHost } from '../../api/node-host.ts'
import { andThen } from '../../api/plugin.ts'
import { originOfCredential } from '../../kit/auth/authenticator.ts'
import { verifiedClaims } from '../../kit/auth/claim-headers.ts'
import { loginLimit } from '../../kit/auth/login-limit.ts'
import type { Caller } from './ticket.ts'

const { consumers } = gatewayTables
const consumerById = lookupBy(consumers, 'id')

/**
 * Returns undefined for a request that has not authenticated as a consumer.
 * @param secret  the plugin's `secret`
 */
export function callerOf(request: TypedRowsRequest, secret: string, host: NodeHost): Caller | undefined {
  const { consumer, credential, authenticatedGroups } = request
  if (!consumer || !credential) return undefined
  const origin = originOfCredential(request)
  const owner = origin?.credential.consumer
  const table = origin?.table?.name
  const password = origin?.credential.password
  return {
    consumer: String(consumer.id),
    credential: String(credential.id ?? consumer.id),
    table,
    fingerprint: origin?.table && fingerprintOf(origin.credential, secret),
    ...(table && owner !== consumer.id && { owner: String(owner) }),
    groups: authenticatedGroups,
    claims: verifiedClaims.get(request),
    vaultDigest: origin?.table && vaultDigestOf(origin.credential, secret, host),
    ...(isOldHash(password) && { oldHash: password }),
    ...loginLimit.get(request),
  }
}

export function isSameCaller(one: Caller, other: Caller): boolean {
  return one.consumer === other.consumer && one.credential === other.credential
}

/**
 * Returns null if the consumer has been deleted, or if the credential or token with which it logged in has
 * been deleted or changed.
 */
export function consumerOf(
  caller: Caller,
  secret: string,
  catalog: View,
  host: NodeHost,
): Row | null | Promise<Row | null> {
  const isValid = andThen(
    hasToken(caller, catalog, host),
    (has) => has && hasCredential(caller, secret, catalog, host),
  )
  return andThen(isValid, (valid) => (valid ? catalog.one(consumers, consumerById, caller.consumer) : null))
}

function hasToken({ accessToken }: Caller, catalog: View, host: NodeHost): boolean | Promise<boolean> {
  if (accessToken === undefined) return true
  const tokens = host.tables.find(({ name }) => name === 'gateway_oauth2_tokens')
  if (!tokens) return false
  return andThen(
    catalog.one(tokens, lookupBy(tokens, 'access_token'), accessToken),
    (token) => token !== null && !hasExpired(token, host.clock.now()),
  )
}

function hasCredential(
  caller: Caller,
  secret: string,
  catalog: View,
  host: NodeHost,
): boolean | Promise<boolean> {
  const table = host.tables.find(({ name }) => name === caller.table)
  if (!table) return caller.table === undefined
  const byId = lookupBy(table, 'id')
  return andThen(
    catalog.one(table, byId, caller.credential),
    (credential) =>
      credential?.consumer === (caller.owner ?? caller.consumer) &&
      !hasExpired(credential, host.clock.now()) &&
      isUnchanged(caller, credential, secret, host),
  )
}

function isUnchanged(
  { fingerprint, vaultDigest, oldHash }: Caller,
  credential: Row,
  secret: string,
  host: NodeHost,
): boolean | Promise<boolean> {
  if (vaultDigest !== undefined && vaultDigest !== vaultDigestOf(credential, secret, host)) return false
  if (fingerprint === undefined || fingerprint === fingerprintOf(credential, secret)) return true
  // The login itself replaces Kong's SHA-1 of a password with a hash of that SHA-1.
  return oldHash !== undefined && isRehashOf(credential, oldHash)
}

/** The results for each version of a credential, by SHA-1. Each takes about 30 ms to compute. */
const rehashChecksOf = memoize((_credential: Row) => new Map<string, Promise<boolean>>())

function isRehashOf(credential: Row, oldHash: string): Promise<boolean> {
  const checks = rehashChecksOf(credential)
  const check = checks.get(oldHash) ?? isDigest(oldHash, String(credential.password))
  checks.set(oldHash, check)
  return check
}

/** 0.10.0 nodes compare the same text, including the prefix. */
function fingerprintOf({ password, key, secret, rsa_public_key }: Row, pluginSecret: string): string {
  return (
    (isOldHash(password) ? 'sha1:' : '') + digestOf([password, key, secret, rsa_public_key], pluginSecret)
  )
}

function vaultDigestOf({ secret }: Row, pluginSecret: string, host: NodeHost): string | undefined {
  return isMeantAsReference(secret)
    ? digestOf([host.readVault(String(secret)).value], pluginSecret)
    : undefined
}

/**
 * The digest is keyed, since the Admin API shows stored sessions, and an unkeyed digest would let readers
 * guess a key.
 */
function digestOf(values: readonly unknown[], pluginSecret: string): string {
  return createHmac('sha256', pluginSecret).update(JSON.stringify(values)).digest('base64url').slice(0, 22)
}
