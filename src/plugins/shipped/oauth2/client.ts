// Client authentication (RFC 6749, 2.3.1).

import { createHash, timingSafeEqual } from 'node:crypto'
import type { Row } from '../../../base/json.ts'
import { needsSecret } from '../../../model/secrets/unusable-secrets.ts'
import { lookupBy } from '../../../model/tables/define.ts'
import { isMeantAsReference } from '../../../model/tables/reference-text.ts'
import { isSecret } from '../../../model/tables/secret-hash.ts'
import { basicCredentials, splitPair } from '../../kit/auth/credentials.ts'
import { spellingsOf } from '../../kit/header-spelling.ts'
import type { EndpointRequest } from './endpoint-request.ts'
import type { OAuthConfig } from './oauth2-fields.ts'
import { type OAuthError, oauthErrors } from './responses.ts'

type Pair = readonly [id: string, secret: string]

export interface PresentedClient {
  /** Possible readings of the credentials. The secret of a public client is empty. */
  readonly pairs: readonly Pair[]
  /** True if the credentials came in a header. A rejection then has `WWW-Authenticate`. */
  readonly byHeader: boolean
}

/** Reads `client_id` and `client_secret` if both are present, else the headers. */
export function presentedClient({ request, parameters, config, model }: EndpointRequest): PresentedClient {
  const { client_id: id, client_secret: secret } = parameters.values
  if (id !== undefined && secret !== undefined) return { pairs: [[id, secret]], byHeader: false }
  const basic = clientHeaders(config).map((name) =>
    request.headers.all(name).filter((value) => /^\s*basic\b/i.test(value) || basicCredentials(value)),
  )
  const [standard = [], ...configured] = basic.map((values) =>
    values.length === 1 ? values.flatMap(pairsOf) : [],
  )
  // A public client identifies itself with the `client_id` parameter. Only a secret in `Authorization`
  // overrides that.
  const isPublic = model.hasPkce && id !== undefined && standard.every(([, secret]) => secret === '')
  const publicPair: Pair[] = isPublic ? [[id, '']] : []
  return { pairs: [...publicPair, ...standard, ...configured.flat()], byHeader: basic.flat().length > 0 }
}

/** Clients that follow RFC 6749 use `Authorization`, and Kong clients use the configured header. */
function clientHeaders({ auth_header_name }: OAuthConfig): string[] {
  const configured = String(auth_header_name ?? 'authorization').toLowerCase()
  return [...new Set(['authorization', ...spellingsOf(configured)])]
}

export async function clientById(
  id: string | undefined,
  { catalog, model: { clients } }: EndpointRequest,
): Promise<Row | null> {
  const client = id === undefined ? null : await catalog.one(clients, lookupBy(clients, 'client_id'), id)
  return isUsableClient(client) ? client : null
}

/**
 * False for a client whose secret is an unresolved vault reference. Anyone could have guessed that string, so
 * the client's existing tokens are rejected, too.
 */
export function isUsableClient(client: Row | null): client is Row {
  return client !== null && !(isMeantAsReference(client.client_secret) && needsSecret(client))
}

/** Returns the client whose secret matches, or null. Public clients have no secret, and must not send one. */
export async function authenticateClient(
  { pairs }: PresentedClient,
  context: EndpointRequest,
): Promise<Row | OAuthError | null> {
  for (const [id, secret] of pairs) {
    const client = await clientById(id, context)
    if (client?.client_type === 'public') return secret.trim() ? oauthErrors.publicSecret : client
    if (client && (await isSecretOf(client, secret))) return client
  }
  return null
}

async function isSecretOf({ client_secret: stored, hash_secret }: Row, secret: string): Promise<boolean> {
  // Older versions hashed a vault reference as if it were the secret, so such a string must never log in.
  if (secret === '' || isMeantAsReference(secret)) return false
  return hash_secret === true ? isSecret(secret, String(stored)) : isSameSecret(secret, stored)
}

/** Compares in constant time. */
export function isSameSecret(presented: string | undefined, secret: unknown): boolean {
  if (presented === undefined || typeof secret !== 'string' || secret === '') return false
  return timingSafeEqual(digest(presented), digest(secret))
}

function digest(text: string): Buffer {
  return createHash('sha256').update(text).digest()
}

/**
 * Reads ID and secret both literally, as clients of Kong 0.8 send them, and form-encoded, as RFC 6749
 * requires.
 */
function pairsOf(header: string): Pair[] {
  const [id, secret] = splitPair(basicCredentials(header) ?? '')
  if (id === '') return []
  const decoded: Pair = [decode(id), decode(secret)]
  return decoded[0] === id && decoded[1] === secret ? [[id, secret]] : [[id, secret], decoded]
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text.replaceAll('+', ' '))
  } catch {
    return text
  }
}
