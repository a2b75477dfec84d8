// Identifies the client of a connection, once for each connection and set of authorities.
import { X509Certificate } from 'node:crypto'
import { describeError } from '../../../base/errors.ts'
import type { Row } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import { partsOf } from '../../../base/net/der.ts'
import { type Chain, type Trust, verifyChain } from '../../../base/net/x509/chain.ts'
import { extensionOf, textTags } from '../../../base/net/x509/x509.ts'

export interface Client {
  readonly chain: Chain
  /** The intermediate certificates that only the client has supplied, each with its issuer. */
  readonly sentIssuers: readonly Chain[]
  /** The ids of the rows of `ca_certificates` in the chain. */
  readonly authorities: readonly string[]
  readonly fingerprint: string
  /** As RFC 4514 writes it, e.g. `CN=alice,O=Shop`. */
  readonly distinguishedName: string
  readonly commonName: string | undefined
  readonly alternativeNames: readonly string[]
  /** The names by which its consumer is found. */
  readonly subjectNames: readonly string[]
}

const certificateOf = memoize((row: Row) => new X509Certificate(String(row.cert)))

interface CachedResult {
  readonly found: Client | string
  /** The result expires when one of the certificates next becomes valid or invalid. */
  readonly endMs: number
}

export class ClientVerifier {
  readonly #rows: readonly Row[]
  readonly #trust: Trust
  readonly #results = new WeakMap<readonly X509Certificate[], CachedResult>()

  /** @param rows  of `ca_certificates` */
  constructor(rows: readonly Row[], allowsPartial: boolean) {
    this.#rows = rows
    this.#trust = { authorities: rows.map(certificateOf), allowsPartial }
  }

  isFor(rows: readonly Row[]): boolean {
    return rows.length === this.#rows.length && rows.every((row, i) => row === this.#rows[i])
  }

  /**
   * Returns the client, or the reason why its certificate is not accepted.
   * @param presented  not empty
   */
  verify(presented: readonly X509Certificate[], nowMs: number): Client | string {
    const known = this.#results.get(presented)
    if (known && nowMs < known.endMs) return known.found
    const found = this.#verifyUncached(presented, nowMs)
    const changes = [...presented, ...this.#trust.authorities]
      .flatMap(({ validFromDate, validToDate }) => [validFromDate.getTime(), validToDate.getTime() + 1])
      .filter((atMs) => atMs > nowMs)
    this.#results.set(presented, { found, endMs: Math.min(...changes) })
    return found
  }

  #verifyUncached([leaf, ...others]: readonly X509Certificate[], nowMs: number): Client | string {
    try {
      const chain = verifyChain(leaf as X509Certificate, others, this.#trust, nowMs)
      const rows = this.#rows.filter((row) => chain.includes(certificateOf(row)))
      return {
        chain,
        sentIssuers: chain
          .slice(2)
          .map((issuer, i): Chain => [chain[i + 1] as X509Certificate, issuer])
          .filter(([one]) => !this.#trust.authorities.some(({ raw }) => raw.equals(one.raw))),
        authorities: rows.map(({ id }) => String(id)),
        fingerprint: chain[0].fingerprint256,
        ...namesOf(chain[0]),
      }
    } catch (error) {
      return describeError(error)
    }
  }
}

function namesOf(certificate: X509Certificate) {
  const extension = extensionOf(certificate, 'alternativeNames')
  const alternativeNames = partsOf(extension)
    .filter(({ tag }) => textTags.includes(tag))
    .map(({ content }) => content.toString())
  // A certificate that has only alternative names has no subject.
  const commonName = [certificate.toLegacyObject().subject?.CN].flat().at(-1)
  const names = extension ? alternativeNames : [commonName ?? '']
  return {
    distinguishedName: distinguishedNameOf(certificate),
    commonName,
    alternativeNames,
    // Postgres rejects a lookup of a string that contains NUL.
    subjectNames: names.filter((name) => name !== '' && !name.includes('\0')),
  }
}

/** node:crypto has escaped the values already. */
export function distinguishedNameOf({ subject = '' }: X509Certificate): string {
  return subject.split('\n').reverse().join(',').replaceAll(' + ', '+')
}
