// An entity of a file.
import type { JsonObject, Row } from '../base/json.ts'
import { memoize } from '../base/memoize.ts'
import type { Entity } from '../model/schema.ts'
import type { Header } from './header.ts'
import type { Member } from './places.ts'

export interface Entry {
  readonly entity: Entity
  /** As they were read, then all fields but references. What the gateway makes, such as ids, is absent unless given. */
  fields: JsonObject
  /** By field. */
  readonly references: Map<string, Entry | Outside>
  /** The map that it was read from, with its place. */
  readonly source: Member
  /** Of its file. */
  readonly header: Header
}

/** A plugin, a vault or a list of entities that this gateway does not have. */
export interface Omission {
  readonly group: 'plugins' | 'vaults' | 'lists'
  readonly name: string
  readonly source: Member
  /** The entity that it stands in. */
  readonly parent: Entry | undefined
}

/** A row that is not in the files: the datastore has to know it. */
export interface Outside {
  readonly kind: string
  /** `id`, or the unique field. */
  readonly by: string
  readonly value: string
}

/** What people know an entity by, in a file or in the datastore. */
export interface Labelled {
  readonly entity: Entity
  readonly fields: JsonObject
  readonly references: ReadonlyMap<string, Labelled | Outside>
}

const singularOf = memoize(({ name }: Entity) => name.replace(/s$/, '').replaceAll('_', ' '))

/** As people call it: `route orders-write`, `plugin cors on service orders`. Keys are secrets. */
export function labelOf({ entity, fields, references }: Labelled): string {
  const key = entity.name === 'plugins' ? 'name' : (entity.key ?? entity.keyWithin ?? 'id')
  const name = entity.secrets?.includes(key) ? undefined : fields[key]
  const kind = singularOf(entity)
  const parents = [...references.values()].map((other) =>
    'entity' in other ? labelOf(other) : describeOutside(other),
  )
  const isNamed = typeof name === 'string'
  const subject = isNamed ? `${kind} ${name}` : kind
  if (parents.length === 0 || (isNamed && entity.fields[key]?.unique)) return subject
  return `${subject} ${entity.name === 'plugins' ? 'on' : 'of'} ${parents.join(' and ')}`
}

/** Whether each row belongs to one consumer. Files have such rows within that consumer. */
export function isCredential({ fields }: Entity): boolean {
  return fields.consumer?.required === true
}

/** Returns the fields for which the gateway generates a key or a secret. */
export const randomFields = memoize(({ fields }: Entity) =>
  Object.keys(fields).filter((name) => fields[name]?.auto && !fields[name].timestamp && !fields[name].uuid),
)

/** Leaves out keys and secrets that were generated for a new row: each plan has others, so people must not copy them. */
export function withoutRandomValues({ entity, fields }: Entry, row: Row): Row {
  const generated = randomFields(entity).filter((name) => name in row && fields[name] == null)
  return generated.length === 0
    ? row
    : { ...row, ...Object.fromEntries(generated.map((name) => [name, null])) }
}

export function describeOutside({ kind, value }: Outside): string {
  return `${kind.replace(/s$/, '')} ${value}`
}

/** Returns the fields that refer to one row of another entity, each with the name of that entity. */
export const foreignFields = memoize(({ fields }: Entity) =>
  Object.entries(fields).flatMap(([name, { reference }]) =>
    reference === undefined ? [] : [[name, reference] as const],
  ),
)
