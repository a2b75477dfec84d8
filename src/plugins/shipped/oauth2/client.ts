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
import { faults, type OAuthError } from './responses.ts'

type Pair = readonly [id: string, secret: string]

export interface PresentedClient {
  /** Possible readings of the credentials. The secret of a public client is empty. */
  readonly pairs: readonly Pair[]
  /** True if the credentials came in a header. A refusal then has `WWW-Authenticate`. */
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
  // A public client names itself by a parameter. Only a secret in `Authorization` overrules that.
  const isNamed = model.hasPkce && id !== undefined && standard.every(([, secret]) => secret === '')
  const named: Pair[] = isNamed ? [[id, '']] : []
  return { pairs: [...named, ...standard, ...configured.flat()], byHeader: basic.flat().length > 0 }
}

/** Clients that follow RFC 6749 use `Authorization`, and clients of Kong the configured header. */
export function clientHeaders({ auth_header_name }: OAuthConfig): string[] {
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
 * False for a client whose secret is the text of a vault reference. Anyone could have guessed that text, so
 * the client's existing tokens are refused, too.
 */
export function isUsableClient(client: Row | null): client is Row {
  return client !== null && !(isMeantAsReference(client.client_secret) && needsSecret(client))
}

/** Returns the client whose secret matches, or null. Public clients have none, and must not claim one. */
export async function authenticateClient(
  { pairs }: PresentedClient,
  ask: EndpointRequest,
): Promise<Row | OAuthError | null> {
  for (const [id, secret] of pairs) {
    const client = await clientById(id, ask)
    if (client?.client_type === 'public') return secret.trim() ? faults.publicSecret : client
    if (client && (await isSecretOf(client, secret))) return client
  }
  return null
}

async function isSecretOf({ client_secret: stored, hash_secret }: Row, secret: string): Promise<boolean> {
  // Older versions hashed a vault reference as if it were the secret, so that text must never log in.
  if (secret === '' || isMeantAsReference(secret)) return false
  return hash_secret === true ? isSecret(secret, String(stored)) : isSame(secret, stored)
}

/** Compares in constant time. */
export function isSame(given: string | undefined, secret: unknown): boolean {
  if (given === undefined || typeof secret !== 'string' || secret === '') return false
  return timingSafeEqual(digest(given), digest(secret))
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
