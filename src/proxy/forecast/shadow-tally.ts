// Sums the findings of a shadow run (a comparison of live requests against a planned configuration): in a
// worker, in a node, and for the cluster.
import type { ShadowFindings, ShadowGroup, ValidatedRequests } from '../../reports/shadow-report.ts'

/**
 * A global plugin can produce a group for each of 10,000 routes. Beyond this number, the groups of one kind
 * are merged, so that no kind is lost and the reply fits in one message between nodes.
 */
const groupsMax = 100
/** Further operations are counted together, so that the reply fits in one message between nodes. */
const operationsMax = 200

export class ShadowTally {
  readonly counts = { requests: 0, compared: 0, represented: 0, waiting: 0, skipped_bodies: 0 }
  readonly #groups = new Map<string, ShadowGroup>()
  readonly #unknown = new Set<string>()
  readonly #unjudged = new Set<string>()
  readonly #limited: Record<string, number> = {}
  readonly #validated = new Map<string, ValidatedRequests>()
  readonly #routes = new Set<string>()

  add(findings: Partial<ShadowFindings>): void {
    for (const name of ['requests', 'compared', 'represented', 'waiting', 'skipped_bodies'] as const)
      this.counts[name] += findings[name] ?? 0
    for (const group of findings.groups ?? []) this.#addGroup(group)
    for (const name of findings.unknown ?? []) this.#unknown.add(name)
    for (const name of findings.unjudged ?? []) this.#unjudged.add(name)
    for (const [id, requests] of Object.entries(findings.limited ?? {}))
      this.#limited[id] = (this.#limited[id] ?? 0) + requests
    for (const counts of findings.validated ?? []) this.#addValidated(counts)
    for (const id of findings.routes ?? []) this.#routes.add(id)
  }

  /** Returns the sums. It resets only the routes, which can be too many to send again and again. */
  report(): ShadowFindings {
    const routes = [...this.#routes]
    this.#routes.clear()
    return {
      ...this.counts,
      groups: [...this.#groups.values()],
      unknown: [...this.#unknown],
      unjudged: [...this.#unjudged],
      limited: { ...this.#limited },
      validated: [...this.#validated.values()],
      checks_thresholds: true,
      routes,
    }
  }

  #addGroup(group: ShadowGroup): void {
    const { kind, before, after, without, differs, validation, is_certain } = group
    const exactKey = JSON.stringify([kind, before, after, without, differs, validation])
    const isMixed = group.is_mixed || (this.#groups.size >= groupsMax && !this.#groups.has(exactKey))
    // The key of a merged group keeps everything that determines whether the group stops the run.
    const key = isMixed ? [kind, before.status === null, without.length > 0].join() : exactKey
    const known = this.#groups.get(key) ?? { ...group, requests: 0, is_mixed: isMixed }
    this.#groups.set(key, {
      ...known,
      is_certain: known.is_certain && is_certain,
      requests: known.requests + group.requests,
    })
  }

  #addValidated(counts: ValidatedRequests): void {
    const keyOf = ({ plugin, route, operation }: ValidatedRequests) => [plugin, route, operation].join('\n')
    const hasCapacity = this.#validated.size < operationsMax || this.#validated.has(keyOf(counts))
    const sums = hasCapacity ? { ...counts } : { ...counts, route: null, operation: null }
    const known = this.#validated.get(keyOf(sums))
    for (const name of ['compared', 'requests', 'bodies', 'skipped'] as const)
      sums[name] += known?.[name] ?? 0
    this.#validated.set(keyOf(sums), sums)
  }
}
