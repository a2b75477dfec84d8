// The settings that provide a certificate and its key. Each of the two is either a file path or inline PEM
// text.
import type { ConfigIssue } from './errors.ts'
import type { Values } from './settings.ts'

export const certificateOwners = ['ssl', 'admin_api_ssl'] as const

/** Prefix of the settings `<owner>_cert_path`, `<owner>_key_text` and so on. */
export type CertificateOwner = (typeof certificateOwners)[number]

/** The certificate or the key of an owner. */
export type PairPart = `${CertificateOwner}_${'cert' | 'key'}`

/**
 * The TLS files for the link between a control plane and its data planes. Each is given as a path, or as
 * inline text in `<name>_text`.
 */
export const linkFiles = ['cluster_cert', 'cluster_cert_key', 'cluster_ca_cert'] as const
export type LinkFile = (typeof linkFiles)[number]

/** Returns the setting that provides the certificate or key, or undefined if it is not given. */
export function settingOf(part: PairPart, values: Values): `${PairPart}_${'path' | 'text'}` | undefined {
  return ([`${part}_path`, `${part}_text`] as const).find((name) => values[name] !== undefined)
}

/** Finds the parts that are given twice, or without the other part. */
export function keyPairIssues(values: Values): ConfigIssue[] {
  return certificateOwners.flatMap((owner) => [
    ...pairPartIssues(`${owner}_cert`, `${owner}_key`, values),
    ...pairPartIssues(`${owner}_key`, `${owner}_cert`, values),
  ])
}

function pairPartIssues(part: PairPart, other: PairPart, values: Values): ConfigIssue[] {
  const [property, text] = [`${part}_path`, `${part}_text`] as const
  if (values[property] !== undefined && values[text] !== undefined)
    return [{ property, reason: `${text} is also set`, remedy: 'keep one of them' }]
  const present = settingOf(other, values)
  if (!present || settingOf(part, values)) return []
  return [{ property, reason: `is required when ${present} is set`, remedy: 'set both or neither' }]
}
