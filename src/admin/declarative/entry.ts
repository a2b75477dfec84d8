// Defines the types for entries, and the labels that identify them in messages. An entry is an entity as
// declared in a configuration file.
import type { JsonObject, Row } from '../../base/json.ts'
import { memoize } from '../../base/memoize.ts'
import type { Entity } from '../../model/schema.ts'
import type { Header } from './reading/header.ts'
import type { Member } from './yaml/source-locations.ts'

export interface Entry {
  readonly entity: Entity
  /**
   * The fields as they were read, until `EntryValidator` replaces them with all fields except references.
   * Generated values, such as ids, are absent unless the file gives them.
   */
  fields: JsonObject
  /** The target of each reference, by field name. */
  readonly references: Map<string, Entry | ExternalReference>
  /** The map that the entry was read from, with its location in the file. */
  readonly source: Member
  /** The header of the entry's file. */
  readonly header: Header
}

/** A plugin, a vault or a list of entities that this gateway does not have. */
export interface Omission {
  readonly group: 'plugins' | 'vaults' | 'lists'
  readonly name: string
  readonly source: Member
  /** The entry that the omitted entity is nested in. */
  readonly parent: Entry | undefined
}

/** A reference to a row that the files do not declare, and that must therefore exist in the datastore. */
export interface ExternalReference {
  readonly kind: string
  /** The field that `value` is looked up in: `id`, or the entity's unique key. */
  readonly by: string
  readonly value: string
}

/** The parts of an entry or a stored row that its label is built from. */
export interface Labelled {
  readonly entity: Entity
  readonly fields: JsonObject
  readonly references: ReadonlyMap<string, Labelled | ExternalReference>
}

const singularOf = memoize(({ name }: Entity) => name.replace(/s$/, '').replaceAll('_', ' '))

/**
 * Returns a label for messages: `route orders-write`, `plugin cors on service orders`. It never shows a
 * secret key.
 */
export function labelOf({ entity, fields, references }: Labelled): string {
  const key = entity.name === 'plugins' ? 'name' : (entity.key ?? entity.keyWithin ?? 'id')
  const name = entity.secrets?.includes(key) ? undefined : fields[key]
  const kind = singularOf(entity)
  const parents = (entity.links ? Object.keys(entity.links) : [...references.keys()])
    .flatMap((field) => references.get(field) ?? [])
    .map((other) => ('entity' in other ? labelOf(other) : describeExternalReference(other)))
  if (entity.links && parents.length > 1) return parents.join(' in ')
  const isNamed = typeof name === 'string'
  const subject = isNamed ? `${kind} ${name}` : kind
  if (parents.length === 0 || (isNamed && entity.fields[key]?.unique)) return subject
  return `${subject} ${entity.name === 'plugins' ? 'on' : 'of'} ${parents.join(' and ')}`
}

/** Whether each row belongs to one consumer. Files nest such rows in that consumer. */
export function isCredential({ fields }: Entity): boolean {
  return fields.consumer?.required === true
}

/**
 * Returns the name of the field that holds the owning consumer's id (`id` for a consumer itself), or
 * undefined if the entity has no consumer.
 */
export function ownerFieldOf({ name, fields }: Entity): string | undefined {
  if (name === 'consumers') return 'id'
  return fields.consumer?.reference === 'consumers' ? 'consumer' : undefined
}

const parentFields: Readonly<Record<string, readonly string[]>> = {
  snis: ['certificate'],
  targets: ['upstream'],
  routes: ['service'],
  plugins: ['route', 'service', 'consumer', 'consumer_group'],
}

/**
 * Returns the fields that refer to a row's possible parents. An export nests the row under its parent if
 * exactly one of them is set.
 */
export function parentFieldsOf(entity: Entity): readonly string[] {
  return isCredential(entity) ? ['consumer'] : (parentFields[entity.name] ?? [])
}

/** Returns the fields for which the gateway generates a key or a secret. */
export const randomFields = memoize(({ fields }: Entity) =>
  Object.keys(fields).filter((name) => fields[name]?.auto && !fields[name].timestamp && !fields[name].uuid),
)

/**
 * Sets the keys and secrets that were generated for a new row to null. Every plan generates different ones,
 * so a user who copied them from a report would get values that are never stored.
 */
export function withoutRandomValues({ entity, fields }: Entry, row: Row): Row {
  const generated = randomFields(entity).filter((name) => name in row && fields[name] == null)
  return generated.length === 0
    ? row
    : { ...row, ...Object.fromEntries(generated.map((name) => [name, null])) }
}

export function describeExternalReference({ kind, value }: ExternalReference): string {
  return `${kind.replace(/s$/, '').replaceAll('_', ' ')} ${value}`
}

/** Returns the fields that refer to one row of another entity, each with the name of that entity. */
export const foreignFields = memoize(({ fields }: Entity) =>
  Object.entries(fields).flatMap(([name, { reference }]) =>
    reference === undefined ? [] : [[name, reference] as const],
  ),
)
