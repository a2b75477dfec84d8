// Stores the results of the checks of all rows, and converts them to the problems that exist at a given time.

import { describeExpiry } from '../../base/net/certificate.ts'
import type { RowProblem } from '../../reports/row-problem.ts'
import type { Finding } from './row-checks.ts'

export type Subject = Pick<RowProblem, 'entity' | 'id' | 'name'>

export interface CertificateExpiry extends Subject {
  readonly field: string | null
  readonly endsAtMs: number
}

export class Findings {
  /** By entity and id. Rows without findings are absent. */
  readonly #rows = new Map<string, { readonly subject: Subject; readonly findings: readonly Finding[] }>()

  /** Replaces the findings about one row. */
  set(subject: Subject, findings: readonly Finding[]): void {
    const key = `${subject.entity} ${subject.id}`
    if (findings.length > 0) this.#rows.set(key, { subject, findings })
    else if (this.#rows.size > 0) this.#rows.delete(key)
  }

  /** Problems that cause requests to be rejected (`closes`) come first. */
  problems(nowMs: number): RowProblem[] {
    const all = [...this.#rows.values()].flatMap(({ subject, findings }) =>
      problemsOf(subject, findings, nowMs),
    )
    return all.sort((a, b) => Number(b.closes) - Number(a.closes))
  }

  /** The certificate that expires next comes first. */
  certificates(): CertificateExpiry[] {
    const all = [...this.#rows.values()].flatMap(({ subject, findings }) =>
      findings.flatMap((finding) =>
        'validity' in finding ? [{ ...subject, field: finding.field, endsAtMs: finding.validity.toMs }] : [],
      ),
    )
    return all.sort((a, b) => a.endsAtMs - b.endsAtMs)
  }
}

export function problemsOf(subject: Subject, findings: readonly Finding[], nowMs: number): RowProblem[] {
  return findings.flatMap((finding) => {
    if (!('validity' in finding)) return { ...subject, ...finding }
    const reason = describeExpiry(finding.validity, nowMs)
    if (reason === undefined) return []
    const hasExpired = finding.validity.toMs <= nowMs
    return { ...subject, field: finding.field, closes: false, ...(hasExpired && { critical: true }), reason }
  })
}
