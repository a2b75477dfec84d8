// Parameters of the endpoints (RFC 6749, 3.1 and 3.2), from the body or the query string.
import type { PluginRequest } from '../../api/request.ts'
import { bodyReader, type NamedValues } from '../../kit/editing/named-values.ts'
import { queryValues } from '../../kit/query.ts'

const commonNames = [
  'response_type',
  'grant_type',
  'client_id',
  'client_secret',
  'redirect_uri',
  'scope',
  'state',
  'provision_key',
  'authenticated_userid',
  'code',
  'refresh_token',
] as const

/** The PKCE parameters (RFC 7636). */
const pkceNames = ['code_challenge', 'code_challenge_method', 'code_verifier'] as const

export type ParameterName = (typeof commonNames)[number] | (typeof pkceNames)[number]

export interface OAuthParameters {
  /** Empty parameters count as missing. */
  readonly values: Readonly<Partial<Record<ParameterName, string>>>
  /** Why the request is invalid, e.g. a repeated parameter. */
  readonly error: string | undefined
}

/** Parameters are short, so larger bodies are rejected. */
const bodyBytesMax = 64 * 1024

export interface ParameterRules {
  readonly hasPkce: boolean
}

/**
 * Parameters in the body, a form or JSON, take precedence.
 * @throws {Refusal} 413
 */
export async function readParameters(
  request: PluginRequest,
  { hasPkce }: ParameterRules,
): Promise<OAuthParameters> {
  const read = bodyReader(request)
  const names = hasPkce ? [...commonNames, ...pkceNames] : commonNames
  const collect = (form?: NamedValues) => collectParameters(names, form, request.query)
  return read ? read(await request.readBody(bodyBytesMax), collect) : collect()
}

function collectParameters(
  names: readonly ParameterName[],
  form: NamedValues | undefined,
  query: string | undefined,
): OAuthParameters {
  const values: Partial<Record<ParameterName, string>> = {}
  let error: string | undefined
  for (const name of names) {
    const [value, ...others] = parameterValues(name, form, query)
    if (value === undefined) continue
    if (others.length > 0) error ??= `${name} is given more than once`
    if (value.includes('\0')) error ??= `${name} has a character that is not allowed`
    values[name] = value
  }
  return { values, error }
}

function parameterValues(name: string, form: NamedValues | undefined, query: string | undefined): string[] {
  const inBody = (form?.values(name) ?? []).filter((value) => value !== undefined && value !== '')
  const found = inBody.length > 0 ? inBody : queryValues(query, name)
  return found.filter((value) => value !== undefined && value !== '') as string[]
}
