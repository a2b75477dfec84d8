// Finds what the last release lacks, and checks that each such change is either declared as ignorable or
// covered by the condition of a migration. It tries the conditions on sample rows, so it needs no Postgres.
import { isDeepStrictEqual } from 'node:util'
import {
  type MemberPatterns,
  matches,
  OtherThan,
  type Pattern,
} from '../../../migrations/gateway/row-patterns.ts'
import type { Requirement } from '../../../migrations/gateway/version-requirement.ts'
import type { Json, JsonObject } from '../../../src/base/json.ts'
import { withoutAddedDefaults } from '../../../src/model/added-fields.ts'
import { defaultOf, fillRow } from '../../../src/model/row.ts'
import type { Entity, Field, Fields } from '../../../src/model/schema.ts'
import { type Facts, type FieldList, factsOf, type Item, itemsOf } from './field-list.ts'

export interface Declarations {
  readonly version: string
  readonly entities: readonly Entity[]
  readonly ignorable: Readonly<Record<string, string>>
  readonly requirements: readonly Requirement[]
}

interface Change {
  readonly name: string
  readonly item: Item
  /** Rows that use the change. A requirement must match all of them. */
  readonly rows: readonly JsonObject[]
}

const reference = '{vault://env/name}'

/** Returns one message for each mistake. */
export function findMistakes(released: FieldList, declarations: Declarations): string[] {
  const { version, entities, ignorable } = declarations
  const items = itemsOf(entities)
  const changes = items.flatMap((item) => changesOf(item, released))
  const requirements = declarations.requirements.filter(
    (one) => one.version.localeCompare(released.version, 'en', { numeric: true }) > 0,
  )
  const own = requirements.filter((one) => one.version === version)
  return [
    ...items.flatMap((item) => checkStorage(item, released) ?? []),
    ...changes.flatMap((change) => checkChange(change, own, declarations) ?? []),
    ...Object.entries(ignorable).flatMap(
      ([key, reason]) => checkIgnorable(key, reason, items, changes) ?? [],
    ),
    ...requirements.flatMap((requirement) =>
      checkRequirement(requirement, version, items, released).map(
        (mistake) => `the requirement for ${requirement.subject} ${mistake}`,
      ),
    ),
  ]
}

function changesOf(item: Item, released: FieldList): Change[] {
  const { path, parent, field, fields = {} } = item
  const before = released.facts.get(path)
  if (before && !field) return []
  // The declaration of a new parent covers its fields.
  if (parent && !released.facts.has(parent.path)) return []
  if (!field) return [{ name: path, item, rows: [item.rowWith(defaultRow(fields, item))] }]
  const now = factsOf(field)
  if (!before || (before.isWithoutEffect && !now.isWithoutEffect))
    return [{ name: path, item, rows: samplesOf(field, !before).map(item.rowWith) }]
  // A new value of this field is a new variant, which is a change of its own.
  if (path.endsWith(`].${item.entity.variants?.by}`)) return []
  return newValues(before, now, field).map((value) => ({
    name: `${path} = ${JSON.stringify(value)}`,
    item,
    rows: [item.rowWith(value)],
  }))
}

function newValues(before: Facts, now: Facts, { type }: Field): Json[] {
  const allowed = now.one_of ?? (type === 'boolean' ? [true, false] : ['any'])
  return [
    ...(before.one_of ? allowed.filter((value) => !before.one_of?.includes(value)) : []),
    ...(before.required && !now.required ? [null] : []),
    ...(now.referenceable && !before.referenceable ? [reference] : []),
  ]
}

/** Returns values other than the default. Null counts for a new field, which then is stored. */
function samplesOf(field: Field, isNew: boolean): Json[] {
  const { type, one_of } = field.elements ?? field
  const byType: Partial<Record<Field['type'], readonly Json[]>> = {
    boolean: [true, false],
    integer: [1, 2],
    number: [1, 2],
    string: ['one', 'other'],
  }
  const values = [
    ...(one_of ?? byType[type] ?? [{ any: 'value' }]),
    ...(isNew && !field.required ? [null] : []),
  ]
  // An empty list differs from a default that has elements.
  const isEmptyNew = isNew && Array.isArray(field.default) && field.default.length > 0
  return [...values.filter((value) => value !== defaultOf(field)), ...(isEmptyNew ? [[]] : [])]
}

/** Returns the row that is stored if a write sets no field. */
function defaultRow(fields: Fields, { entity }: Item): JsonObject {
  const { [entity.variants?.by ?? '']: _, ...row } = fillRow(fields, {}, () => null)
  return withoutAddedDefaults(fields, row)
}

/** An older node must be able to edit a row that does not use a new field. */
function checkStorage({ path, parent, entity, field }: Item, released: FieldList): string | undefined {
  if (!field || !parent || !released.facts.has(parent.path)) return undefined
  const before = released.facts.get(path)
  if (before?.isAdded && !field.isAdded) return `${path} must keep added(), since stored rows lack it`
  if (before?.isAdded && !isDeepStrictEqual(before.default, factsOf(field).default))
    return `${path} must keep its default, or have it as absentValue, since stored rows lack it`
  if (before)
    return field.isAdded && !before.isAdded
      ? `${path} is in ${released.version}, so it must not have added()`
      : undefined
  if (!parent.field) {
    // A variant may have had the column, but rejected each value.
    const hasColumn = [...released.facts.keys()].some(
      (other) => withoutVariant(other) === withoutVariant(path),
    )
    return hasColumn || (field.isShownIfSet && !field.isAdded && defaultOf(field) === null)
      ? undefined
      : `${path} is a new column, so it needs isShownIfSet, and neither added() nor a default`
  }
  if (!field.isAdded) return `${path} is new, so wrap it in added(), or older nodes cannot edit its rows`
  if (field.auto) return `${path} is new, so it must not be generated: each row would have it`
  return entity.name === 'plugins' || defaultOf(field) === null
    ? undefined
    : `${path} must not have a default, since only plugins get the defaults of absent fields`
}

function checkChange(
  { name, item, rows }: Change,
  requirements: readonly Requirement[],
  { version, ignorable }: Declarations,
): string | undefined {
  const isIgnorable = name in ignorable || withoutVariant(name) in ignorable
  const isRequired = rows.every((row) => requirements.some((one) => covers(one, item, row)))
  const remedy = `cover it with a versionRequirement for ${version} in a migration`
  if (isIgnorable && isRequired)
    return `${name} is listed as ignorable, but a migration requires ${version} for it`
  const hasConfig = Object.keys(item.fields?.config?.fields ?? {}).length > 0
  const namesake = item.entity.name === 'plugins' && hasConfig && item.rowWith({ config: {} })
  if (namesake && requirements.some((one) => covers(one, item, namesake)))
    return `${name} may be the name of a custom plugin, so its condition must also test fields of config`
  if (isRequired) return undefined
  if (!item.field && item.parent) return `${name} is new, and older nodes cannot serve it: ${remedy}`
  return isIgnorable
    ? undefined
    : `${name} is new: say what older nodes do with it. Either ${remedy}, or list it in ignorable-changes.ts`
}

function covers({ condition }: Requirement, { entity }: Item, row: JsonObject): boolean {
  return matches(condition[entity.name] ?? [], [row])
}

function checkIgnorable(
  key: string,
  reason: string,
  items: readonly Item[],
  changes: readonly Change[],
): string | undefined {
  const isNamed = (part: string) => (name: string) => name === part || withoutVariant(name) === part
  const parts = key.split(' + ').map((part) => part.split(' = ')[0] as string)
  const exists =
    parts.length > 1
      ? parts.every((part) => items.map(({ path }) => path).some(isNamed(part)))
      : changes.map(({ name }) => name).some(isNamed(key))
  if (!exists) return `${key} is listed as ignorable, but is not a change since the last release`
  return reason.trim() === '' ? `${key} is listed as ignorable, but not with what older nodes do` : undefined
}

function checkRequirement(
  requirement: Requirement,
  version: string,
  items: readonly Item[],
  released: FieldList,
): string[] {
  if (requirement.version !== version) return [`has the version ${requirement.version} instead of ${version}`]
  const unknown = Object.entries(requirement.condition).flatMap(([entity, rows]) =>
    rows.flatMap((row) => {
      const paths = new Set(
        items.filter((item) => isOfVariant(item, row)).map(({ path }) => withoutVariant(path)),
      )
      return pathsOf(row, entity).filter((path) => !paths.has(path))
    }),
  )
  // Routes and vaults are exempt, since a release may have stored a variant that it did not serve.
  const tooBroad = items.filter(
    (item) =>
      (item.entity.variants ? item.path.startsWith('plugins[') : true) &&
      item.fields &&
      released.facts.has(item.path) &&
      covers(requirement, item, item.rowWith(defaultRow(item.fields, item))),
  )
  return [
    ...unknown.map((path) => `refers to ${path}, which does not exist`),
    ...tooBroad.map(({ path }) => `also rejects ${path} with its defaults, which ${released.version} serves`),
  ]
}

function isOfVariant({ entity: { variants }, path }: Item, row: MemberPatterns): boolean {
  const pattern = variants && row[variants.by]
  const variant = /\[(.+?)\]/.exec(path)?.[1]
  return pattern === undefined || matches(pattern, [variant])
}

function pathsOf(pattern: Pattern, path: string): string[] {
  if (Array.isArray(pattern)) return pattern.flatMap((one) => pathsOf(one, path))
  const isLeaf = typeof pattern !== 'object' || pattern instanceof RegExp || pattern instanceof OtherThan
  const members = isLeaf ? [] : Object.entries(pattern ?? {})
  return members.length === 0 ? [path] : members.flatMap(([name, inner]) => pathsOf(inner, `${path}.${name}`))
}

function withoutVariant(name: string): string {
  return name.replace(/^(\w+)\[.+?\]/, '$1')
}
