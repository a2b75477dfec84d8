// Client authentication (RFC 6749, 2.3.1).

import { createHash, timingSafeEqual } from 'node:crypto'
import type { Row } from '../../../base/json.ts'
import { needsSecret } from '../../../model/secrets/unusable-secrets.ts'
import { lookupBy } from '../../../model/tables/define.ts'
import { isMeantAsReference } from '../../../model/tables/reference-text.ts'
import { isSecret } from '../../../model/tables/secret-hash.ts'
import type { PluginRequest } from '../../api/request.ts'
import { decodePair } from '../../kit/auth/credentials.ts'
import type { EndpointRequest } from './endpoint-request.ts'
import type { OAuthParameters } from './parameters.ts'
import { faults, type OAuthError } from './responses.ts'

type Pair = readonly [id: string, secret: string]

export interface PresentedClient {
  /** Possible readings of the credentials; at most one is right. */
  readonly pairs: readonly Pair[]
  /** Header credentials are refused with a challenge. */
  readonly byHeader: boolean
}

/** Reads the parameters if both are present, else the header. */
export function presentedClient({ headers }: PluginRequest, { values }: OAuthParameters): PresentedClient {
  const { client_id: id, client_secret: secret } = values
  if (id !== undefined && secret !== undefined) return { pairs: [[id, secret]], byHeader: false }
  const basic = headers.all('Authorization').filter((value) => /^\s*basic\b/i.test(value))
  const [value] = basic
  return {
    pairs: value !== undefined && basic.length === 1 ? pairsOf(value) : [],
    byHeader: basic.length > 0,
  }
}

export async function clientById(
  id: string | undefined,
  { catalog, model: { clients } }: EndpointRequest,
): Promise<Row | null> {
  const client = id === undefined ? null : await catalog.one(clients, lookupBy(clients, 'client_id'), id)
  return isUsableClient(client) ? client : null
}

/**
 * Anyone could have got tokens for a client whose secret is the text of a vault reference, so these count
 * neither.
 */
export function isUsableClient(client: Row | null): client is Row {
  return client !== null && !(isMeantAsReference(client.client_secret) && needsSecret(client))
}

/** Returns the client whose secret matches, or null. Public clients have none, and must not claim one. */
export async function authenticateClient(
  { pairs }: PresentedClient,
  ask: EndpointRequest,
): Promise<Row | OAuthError | null> {
  const { client_id, client_secret } = ask.parameters.values
  const isNamed = ask.model.hasPkce && (pairs.length === 0 || client_secret !== undefined)
  const named = isNamed ? await clientById(client_id, ask) : null
  if (named?.client_type === 'public') return client_secret ? faults.publicSecret : named
  for (const [id, secret] of pairs) {
    const client = await clientById(id, ask)
    if (client && client.client_type !== 'public' && (await isSecretOf(client, secret))) return client
  }
  return null
}

async function isSecretOf({ client_secret: stored, hash_secret }: Row, secret: string): Promise<boolean> {
  // Older versions have stored the hashes of such texts.
  if (isMeantAsReference(secret)) return false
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
  const encoded = /^\s*basic\s+([A-Za-z0-9+/]+=*)\s*$/i.exec(header)?.[1]
  const pair = decodePair(encoded ?? '')
  if (!pair) return []
  const { username: id, password: secret } = pair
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
