// Hints for connection errors. Each hint points to the setting to check.
import { codeOf } from '../../base/errors.ts'
import { poolerLoginMessages } from './failure.ts'

const addressHint = 'check postgres.host and postgres.port, or the hosts in postgres.url'
const authorityHint =
  "set postgres.ssl.certificate_authority to the PEM file of the CA that signed the server's certificate"

/** By SQLSTATE or Node's error code. */
const byCode: Readonly<Record<string, string>> = {
  '28000': "check postgres.user, postgres.ssl.enabled and the server's pg_hba.conf",
  '28P01': 'check postgres.user and postgres.password',
  '3D000': 'create the database, or check postgres.database',
  '42501': 'allow postgres.user to connect: grant connect on database',
  '53300': 'raise max_connections on the server, or lower postgres.pool_size',
  ECONNREFUSED: addressHint,
  EHOSTUNREACH: addressHint,
  ENETUNREACH: addressHint,
  ENOTFOUND: addressHint,
  EAI_AGAIN: addressHint,
  ETIMEDOUT: addressHint,
  DEPTH_ZERO_SELF_SIGNED_CERT: authorityHint,
  SELF_SIGNED_CERT_IN_CHAIN: authorityHint,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: authorityHint,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: authorityHint,
  ERR_TLS_CERT_ALTNAME_INVALID:
    'set postgres.host to a name in the certificate, or postgres.ssl.verify to false',
}

/** pg's own errors have no code. */
const byMessage: readonly (readonly [RegExp, string])[] = [
  [/ is (a standby|read-only)$/, 'promote a standby, or add the primary to the hosts in postgres.url'],
  [
    /does not support SSL/,
    'set postgres.ssl.enabled to false, change sslmode in the URL, or enable TLS on the server',
  ],
  [
    poolerLoginMessages,
    'check postgres.user, postgres.password and postgres.database, both here and in the pooler',
  ],
  [/timeout/, `${addressHint}, or raise postgres.connect_timeout`],
]

/** Also searches the causes of the error. */
export function remedyFor(error: unknown): string | undefined {
  if (!(error instanceof Error)) return undefined
  const text = byMessage.find(([pattern]) => pattern.test(error.message))?.[1]
  const causes = error instanceof AggregateError ? error.errors : [error.cause]
  return byCode[codeOf(error) ?? ''] ?? text ?? causes.map(remedyFor).find((remedy) => remedy !== undefined)
}
