// The findings of `troop check` about the certificates that the settings name.
import { describeExpiry, validityOf } from '../../base/net/certificate.ts'
import type { Config } from '../../settings/config.ts'
import type { ConfigIssue } from '../../settings/errors.ts'
import { certificateOwners, settingOf } from '../../settings/key-pairs.ts'
import { loadNamedPair, loadUpstreamAuthorities } from './certificates.ts'
import { CertificateUnusable } from './errors.ts'

/** Faults of the certificate files that `config` names. */
export async function certificateFaults(config: Config): Promise<ConfigIssue[]> {
  const results = await Promise.allSettled([
    loadNamedPair('ssl', config),
    loadNamedPair('admin_api_ssl', config),
    loadUpstreamAuthorities(config),
    findLinkWarnings(config, 0),
  ])
  return results.flatMap((result) => (result.status === 'rejected' ? [toConfigIssue(result.reason)] : []))
}

/**
 * Warns of the certificates that `config` names and that have ended, or end soon. They are served all the
 * same.
 */
export async function certificateWarnings(config: Config, nowMs: number): Promise<ConfigIssue[]> {
  const warnings: ConfigIssue[] = []
  for (const owner of certificateOwners) {
    const pair = await loadNamedPair(owner, config)
    const validity = pair && validityOf(pair.certificate)
    const reason = validity && describeExpiry(validity, nowMs)
    const property = settingOf(`${owner}_cert`, config)
    if (reason && property) warnings.push({ property, reason, remedy: 'renew it, then run troop reload' })
  }
  return [...warnings, ...(await findLinkWarnings(config, nowMs))]
}

/** @throws {CertificateUnusable} */
async function findLinkWarnings(config: Config, nowMs: number): Promise<ConfigIssue[]> {
  if (config.role === 'traditional') return []
  const { linkWarnings, parseLinkSources, readLinkSources } = await import('./link-trust.ts')
  return linkWarnings(await parseLinkSources(await readLinkSources(config)), nowMs)
}

function toConfigIssue(error: unknown): ConfigIssue {
  if (!(error instanceof CertificateUnusable)) throw error
  const { file, why, hint } = error
  return {
    property: file.setting,
    reason: `${file.path} ${why}`,
    ...(hint !== undefined && { remedy: hint }),
  }
}
