// Finds entities that belong to a tagged entity but lack its tags, such as a plugin that was added to a route
// by hand. Plans and exports with tags skip them, although they affect the requests of the tagged entity.
import type { Json, Row } from '../../base/json.ts'
import type { Entity } from '../../model/schema.ts'
import { configuredKinds, hasAllTags, isIssuedRow } from '../../model/stored.ts'
import type { ReportedError } from '../../reports/configuration-change.ts'
import { parentFieldsOf } from './entry.ts'
import { RowLabels } from './planning/row-labels.ts'

/** A portal can add thousands of credentials, so a last warning counts the rest. */
const namedMax = 20

/** These kinds affect all callers of a route, so credentials must not crowd them out of the list. */
const firstKinds = ['plugins', 'routes', 'targets', 'snis']

export interface TaggedRows {
  readonly entities: ReadonlyMap<string, Entity>
  readonly rowsOf: (kind: string) => readonly Row[]
  readonly tags: readonly string[]
  readonly nowMs: number
}

/** @param use  an export includes untagged links, such as group memberships, with their consumer */
export function describeUntaggedChildren(rows: TaggedRows, use: 'plan' | 'export'): ReportedError[] {
  const { entities, rowsOf, tags } = rows
  if (tags.length === 0) return []
  const labels = new RowLabels(entities, rowsOf)
  const children = [...new Set([...firstKinds, ...configuredKinds(entities)])].flatMap((kind) =>
    findChildren(rows, entities.get(kind) as Entity).filter(
      ({ entity, row }) => use === 'plan' || !entity.links || row.tags,
    ),
  )
  const effect = use === 'plan' ? 'the files do not manage it' : 'the export leaves it out'
  const lack = `${tags.length === 1 ? 'the tag' : 'one of the tags'} ${tags.join(', ')}`
  const named = children.slice(0, namedMax).map(({ entity, row, parent }) => {
    const label = labels.of(entity.name, row)
    const owner = labels.of(...parent)
    return `${label.includes(owner) ? label : `${label} of ${owner}`} lacks ${lack}, so ${effect}`
  })
  const rest = children.length - named.length
  const hint =
    use === 'plan'
      ? 'add such an entity to the files, or delete it, unless it is managed elsewhere'
      : 'tag such an entity to include it'
  return [...named, ...(rest > 0 ? [`and ${rest} more without ${lack}`] : [])].map((message) => {
    return { code: 'untagged-child', message, hint, file: null, line: null, entity: null, field: null }
  })
}

function findChildren({ rowsOf, tags, nowMs }: TaggedRows, entity: Entity) {
  const untagged = rowsOf(entity.name).filter((row) => {
    const isExpired = row.expires_at != null && Number(row.expires_at) <= nowMs
    return !hasAllTags(row, tags) && !isIssuedRow(entity, row) && !isExpired
  })
  if (untagged.length === 0) return []
  const parents = parentFieldsOf(entity).map((field) => {
    const kind = entity.fields[field]?.reference as string
    const tagged = rowsOf(kind).filter((row) => hasAllTags(row, tags))
    return { field, kind, byId: new Map<Json | undefined, Row>(tagged.map((row) => [row.id, row])) }
  })
  return untagged.flatMap((row) => {
    const found = parents.find(({ field, byId }) => byId.has(row[field]))
    return found
      ? { entity, row, parent: [found.kind, found.byId.get(row[found.field]) as Row] as const }
      : []
  })
}
