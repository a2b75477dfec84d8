// Finds entities that belong to a tagged entity but lack its tags, such as a plugin that was added to a route
// by hand. Plans and exports with tags skip them, although they affect the requests of the tagged entity.
import type { Row } from '../../base/json.ts'
import type { Entity } from '../../model/schema.ts'
import { configuredKinds, hasAllTags, hasExpired, isIssuedRow } from '../../model/stored.ts'
import type { ReportedError } from '../../reports/configuration-change.ts'
import { parentFieldsOf } from './entry.ts'
import type { RowLabels } from './planning/row-labels.ts'

/**
 * The most entities that get a warning of their own. A developer portal can add thousands of credentials, so
 * a final warning counts the rest.
 */
const maxListed = 20

/** These kinds affect all callers of a route, so credentials must not crowd them out of the list. */
const priorityKinds = ['plugins', 'routes', 'targets', 'snis']

export interface TagOptions {
  readonly entities: ReadonlyMap<string, Entity>
  readonly tags: readonly string[]
  readonly nowMs: number
}

export class UntaggedChildren {
  readonly #options: TagOptions
  readonly #use: 'plan' | 'export'
  /** The labels of the first children, by kind in the order of the warnings. */
  readonly #labelsByKind: ReadonlyMap<string, string[]>
  #count = 0

  /** @param use  an export includes untagged links, such as group memberships, with their consumer */
  constructor(options: TagOptions, use: 'plan' | 'export') {
    this.#options = options
    this.#use = use
    this.#labelsByKind = new Map(
      [...priorityKinds, ...configuredKinds(options.entities)].map((kind) => [kind, []]),
    )
  }

  /** @param labels  finds the parents of the rows */
  add(kind: string, rows: readonly Row[], labels: RowLabels): void {
    const { entities, tags } = this.#options
    if (tags.length === 0) return
    const entity = entities.get(kind) as Entity
    const named = this.#labelsByKind.get(kind) ?? []
    for (const row of rows.filter((row) => this.#isSkipped(entity, row))) {
      const [parent] = parentFieldsOf(entity).flatMap((field) => {
        const other = entity.fields[field]?.reference as string
        const found = labels.find(other, row[field])
        return found && hasAllTags(found, tags) ? [[other, found] as const] : []
      })
      if (!parent) continue
      this.#count++
      if (named.length === maxListed) continue
      const [label, owner] = [labels.of(kind, row), labels.of(...parent)]
      named.push(label.includes(owner) ? label : `${label} of ${owner}`)
    }
  }

  describe(): ReportedError[] {
    const { tags } = this.#options
    const effect = this.#use === 'plan' ? 'the files do not manage it' : 'it is not exported'
    const lack = `${tags.length === 1 ? 'the tag' : 'one of the tags'} ${tags.join(', ')}`
    const labels = [...this.#labelsByKind.values()].flat().slice(0, maxListed)
    const named = labels.map((label) => `${label} is missing ${lack}, so ${effect}`)
    const rest = this.#count - named.length
    const hint =
      this.#use === 'plan'
        ? 'unless it is managed elsewhere, add the entity to the files or delete it'
        : 'tag the entity to include it'
    return [...named, ...(rest > 0 ? [`and ${rest} more without ${lack}`] : [])].map((message) => {
      return { code: 'untagged-child', message, hint, file: null, line: null, entity: null, field: null }
    })
  }

  #isSkipped(entity: Entity, row: Row): boolean {
    const { tags, nowMs } = this.#options
    const isIncluded = this.#use === 'export' && entity.links && !row.tags
    return !hasAllTags(row, tags) && !isIssuedRow(entity, row) && !hasExpired(row, nowMs) && !isIncluded
  }
}
