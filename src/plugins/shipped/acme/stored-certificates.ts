// The plugin's certificates are ordinary rows of `certificates` and `snis`, with a tag. The plugin never
// changes other rows.
import { X509Certificate } from 'node:crypto'
import type { JsonObject, Row } from '../../../base/json.ts'
import { acmeTag, certificates as certificateEntity } from '../../../model/entities/certificates.ts'
import { gatewayTables, isIssuedRow } from '../../../model/stored.ts'
import type { JobRows, JobTools } from '../../api/job.ts'
import type { KeyPair } from '../../api/plugin.ts'

const { certificates, snis } = gatewayTables

export function isManaged(certificate: Row): boolean {
  return isIssuedRow(certificateEntity, certificate)
}

/** Returns the certificates in the node's memory, by server name in lower case. */
export function certificatesByName(tools: Pick<JobTools, 'rows'>): ReadonlyMap<string, Row> {
  const byId = new Map(tools.rows(certificates).map((row) => [row.id, row]))
  return new Map(
    tools.rows(snis).flatMap(({ name, certificate }) => {
      const row = byId.get(certificate)
      return row ? [[String(name).toLowerCase(), row] as const] : []
    }),
  )
}

export async function readCertificate(rows: JobRows, name: string): Promise<Row | undefined> {
  const sni = await rows.read(snis, { name })
  return (sni && (await rows.read(certificates, { id: String(sni.certificate) }))) ?? undefined
}

/**
 * A renewal keeps the id of the row. A certificate for another server name is not overwritten, since that
 * name needs it.
 * @throws if the operator has given the name a certificate meanwhile
 */
export async function storeCertificate(
  rows: JobRows,
  name: string,
  pair: KeyPair,
  nowMs: number,
): Promise<void> {
  const stored = await readCertificate(rows, name)
  const values = { cert: pair.certificate, key: pair.key, updated_at: Math.floor(nowMs / 1000) }
  if (!stored || (isManaged(stored) && !certificateFor(name, stored))) {
    const { id = null } = await rows.insert(certificates, { ...values, tags: [acmeTag] })
    if (stored) await rows.update(snis, { name }, (current) => ({ ...current, certificate: id }))
    else await rows.insert(snis, { name, certificate: id, tags: [acmeTag] })
    return
  }
  await rows.update(certificates, { id: String(stored.id) }, (current) => {
    if (!isManaged(current)) throw new Error('the name has got a certificate of your own meanwhile')
    return { ...current, ...values, cert_alt: null, key_alt: null }
  })
}

/** Returns the certificate of a row if it is valid for the name. An SNI can point to any certificate row. */
export function certificateFor(name: string, row: Row | undefined): X509Certificate | undefined {
  const certificate = parseCertificate(row?.cert)
  return certificate?.checkHost(name) ? certificate : undefined
}

/** Returns undefined if the value is not a certificate, such as a vault reference. */
export function parseCertificate(pem: unknown): X509Certificate | undefined {
  try {
    return new X509Certificate(String(pem))
  } catch {
    return undefined
  }
}

export function issuerNameOf({ issuer }: X509Certificate): string | null {
  return /^CN=(.*)$/m.exec(issuer)?.[1] ?? null
}

/** Returns the same fields as Kong's `GET /acme/certificates`. */
export function describeCertificate(host: string, certificate: X509Certificate, nowMs: number): JsonObject {
  const { validFromDate, validToDate, publicKey } = certificate
  const timeOf = (date: Date) => date.toISOString().slice(0, 19).replace('T', ' ')
  return {
    host,
    digest: certificate.fingerprint,
    issuer_cn: issuerNameOf(certificate),
    not_before: timeOf(validFromDate),
    not_after: timeOf(validToDate),
    valid: validFromDate.getTime() <= nowMs && nowMs < validToDate.getTime(),
    serial_number: certificate.serialNumber.replace(/..(?!$)/g, '$&:'),
    pubkey_type: publicKey.asymmetricKeyType === 'rsa' ? 'rsaEncryption' : 'id-ecPublicKey',
  }
}
