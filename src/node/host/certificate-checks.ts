// The findings of `troop check` about the configured certificates.
import { describeExpiry, validityOf } from '../../base/net/certificate.ts'
import type { Config } from '../../settings/config.ts'
import type { ConfigIssue } from '../../settings/errors.ts'
import { certificateOwners, settingOf } from '../../settings/key-pairs.ts'
import { loadClientVerification, loadPairFromSettings, loadUpstreamAuthorities } from './certificates.ts'
import { CertificateUnusable } from './errors.ts'

/** Returns the errors in the certificate files configured in `config`. */
export async function certificateErrors(config: Config): Promise<ConfigIssue[]> {
  const results = await Promise.allSettled([
    loadPairFromSettings('ssl', config),
    loadPairFromSettings('admin_api_ssl', config),
    loadClientVerification(config),
    loadUpstreamAuthorities(config),
    findLinkWarnings(config, 0),
  ])
  return results.flatMap((result) => (result.status === 'rejected' ? [toConfigIssue(result.reason)] : []))
}

/** Warns about configured certificates that have expired or expire soon. They are still served. */
export async function certificateWarnings(config: Config, nowMs: number): Promise<ConfigIssue[]> {
  const warnings: ConfigIssue[] = []
  for (const owner of certificateOwners) {
    const pair = await loadPairFromSettings(owner, config)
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
