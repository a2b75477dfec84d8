// Validates the certificate policies of a chain (RFC 5280, 6.1). Troop accepts every policy, so policies
// matter only if a certificate requires an explicit policy.
import type { X509Certificate } from 'node:crypto'
import { hexOf, limitOf, partAt, partsOf } from '../der.ts'
import { extensionIds, extensionOf, fieldsOf, isSelfIssued } from './x509.ts'

/** How many further authorities may follow before a limit takes effect. */
interface Limits {
  readonly explicitPolicy: number
  readonly mappings: number
  readonly anyPolicy: number
}

const anyPolicy = '551d2000'
const [requireExplicitPolicy, inhibitPolicyMapping] = [0x80, 0x81]

/** @param issuers  the issuers of the client's certificate, from the nearest to the trusted authority */
export function meetsPolicies(leaf: X509Certificate, issuers: readonly X509Certificate[]): boolean {
  const [trusted, ...between] = issuers.toReversed() as [X509Certificate, ...X509Certificate[]]
  // RFC 5280 leaves the trusted certificate out, but a critical `requireExplicitPolicy` must not be ignored.
  const isBinding = fieldsOf(trusted).extensions.get(extensionIds.policyConstraints)?.isCritical
  let limits = { ...limitsOf(trusted), ...(!isBinding && { explicitPolicy: Infinity }) }
  let expected: ReadonlySet<string> = new Set([anyPolicy])
  for (const authority of between) {
    const valid = validPolicies(authority, expected, limits.anyPolicy > 0 || isSelfIssued(authority))
    expected = mapped(valid, authority, limits.mappings > 0)
    limits = limitsBelow(authority, limits)
  }
  const isPolicyRequired = limits.explicitPolicy <= 1 || limitsOf(leaf).explicitPolicy === 0
  return !isPolicyRequired || validPolicies(leaf, expected, limits.anyPolicy > 0).size > 0
}

function limitsOf(certificate: X509Certificate): Limits {
  const constraints = partsOf(extensionOf(certificate, 'policyConstraints'))
  return {
    explicitPolicy: limitOf(constraints.find(({ tag }) => tag === requireExplicitPolicy)),
    mappings: limitOf(constraints.find(({ tag }) => tag === inhibitPolicyMapping)),
    anyPolicy: limitOf(extensionOf(certificate, 'inhibitAnyPolicy')),
  }
}

function limitsBelow(authority: X509Certificate, above: Limits): Limits {
  const own = limitsOf(authority)
  const lower = (name: keyof Limits) => Math.min(own[name], above[name] - (isSelfIssued(authority) ? 0 : 1))
  return {
    explicitPolicy: lower('explicitPolicy'),
    mappings: lower('mappings'),
    anyPolicy: lower('anyPolicy'),
  }
}

/**
 * Returns the certificate's policies that its issuers allow. Only the lowest level of the RFC's tree decides,
 * so a set is enough.
 */
function validPolicies(
  certificate: X509Certificate,
  expected: ReadonlySet<string>,
  allowsAnyPolicy: boolean,
): ReadonlySet<string> {
  const policies = partsOf(extensionOf(certificate, 'policies')).map((policy) => hexOf(partAt(policy, 0)))
  const named = policies.filter((one) => one !== anyPolicy && (expected.has(one) || expected.has(anyPolicy)))
  return new Set(allowsAnyPolicy && policies.includes(anyPolicy) ? [...named, ...expected] : named)
}

/**
 * Returns the names that the policies have below the authority. A forbidden mapping removes its policy (RFC
 * 5280, 6.1.4).
 */
function mapped(
  valid: ReadonlySet<string>,
  authority: X509Certificate,
  mayMap: boolean,
): ReadonlySet<string> {
  const pairs = partsOf(extensionOf(authority, 'policyMappings')).map(
    (pair) => [hexOf(partAt(pair, 0)), hexOf(partAt(pair, 1))] as const,
  )
  if (pairs.flat().includes(anyPolicy)) return new Set()
  const renamed = new Set(pairs.map(([from]) => from))
  const newNames = pairs.filter(([from]) => mayMap && valid.has(from)).map(([, to]) => to)
  return new Set([...[...valid].filter((policy) => !renamed.has(policy)), ...newNames])
}
