// Arranges the errors of a file as Kong reports them (kong/db/errors.lua): grouped by entity, or nested like
// the file, with null for each list element that has no error.

import { isObject, type Json, type JsonObject, setMember } from '../../base/json.ts'
import type { ReportedError } from '../../reports/configuration-change.ts'
import { FileInvalid } from './errors.ts'
import { Placeholders } from './reading/placeholders.ts'
import { Report } from './reading/report.ts'
import { readValues } from './reading/values.ts'
import { type Content, locationOf, membersOf } from './yaml/source-locations.ts'

type Path = readonly (string | number)[]
type Fields = { [name: string | number]: Fields | string | null }

/** A location in the file, with the innermost entity around it. */
interface FileLocation {
  readonly path: Path
  readonly entity?: { readonly path: Path; readonly content: Content } | undefined
}

type Located = FileLocation & { readonly error: ReportedError }

/**
 * Bounds the depth of an error's path. No real field is this deep, but an unknown field's name can have any
 * number of dots.
 */
const maxPathDepth = 50

/** The names of the lists that hold entities. */
type Kinds = readonly string[]

/**
 * Returns the members of Kong's response that hold the errors.
 * @param isFlat  whether errors of entities go to `flattened_errors` instead of `fields`
 */
export function errorFields(
  kinds: Kinds,
  text: string,
  errors: readonly ReportedError[],
  isFlat: boolean,
): JsonObject {
  const root = rootOf(text)
  const located = locate(kinds, root, errors)
  if (!isFlat) return { fields: nest(root, located) }
  const byEntity = Map.groupBy(located, ({ entity }) => entity)
  const flattened = [...byEntity].flatMap(([entity, entityErrors]) =>
    entity ? [flatten(kinds, entity, entityErrors)] : [],
  )
  return { fields: nest(root, byEntity.get(undefined) ?? []), flattened_errors: flattened }
}

function rootOf(text: string): Content {
  try {
    return readValues({ name: '', bytes: Buffer.from(text) }, new Placeholders({}, false), new Report())
  } catch (error) {
    if (error instanceof FileInvalid) return { value: null }
    throw error
  }
}

/**
 * Finds the path of each error by line and column. The line alone is not enough, since programs send JSON on
 * one line.
 */
function locate(kinds: Kinds, root: Content, errors: readonly ReportedError[]): Located[] {
  const keyOf = ({ line, column }: Pick<ReportedError, 'line' | 'column'>) => `${line}:${column}`
  const positions = new Map<string, FileLocation | undefined>(
    errors.map((error) => [keyOf(error), undefined]),
  )
  const visit = (container: Content, outer: FileLocation): void => {
    for (const [name, member] of membersOf(container)) {
      const position = positionIn(kinds, outer, name, member)
      const key = keyOf(locationOf(member))
      // YAML aliases have the location of their anchor, which may lie outside any entity. Prefer a use inside
      // an entity.
      if (positions.has(key) && !positions.get(key)?.entity) positions.set(key, position)
      visit(member, position)
    }
  }
  visit(root, { path: [] })
  return errors.flatMap((error) => {
    const position = positions.get(keyOf(error))
    return position ? [{ ...position, error }] : []
  })
}

function positionIn(
  kinds: Kinds,
  { path: outer, entity }: FileLocation,
  name: string | number,
  content: Content,
): FileLocation {
  const path = [...outer, name]
  const isListed = outer.length === (entity?.path.length ?? 0) + 1 && kinds.includes(String(outer.at(-1)))
  const isEntity = isListed && typeof name === 'number' && isObject(content.value)
  return { path, entity: isEntity ? { path, content } : entity }
}

function nest(root: Content, located: readonly Located[]): JsonObject {
  const fields: Fields = {}
  for (const { path, entity, error } of located) {
    const names = error.field?.match(/[^.[\]]+/g)?.slice(0, maxPathDepth)
    const steps = names ? stepsTo(names, entity?.content ?? root) : ['@entity', 0]
    const start = entity?.path ?? (names ? [] : path)
    put(fields, [...start, ...steps], messageOf(error))
  }
  return fields as JsonObject
}

/**
 * Turns a field's name into a path. Digits count as an index only if the file has that element: `put` pads a
 * list up to the index, so a huge number would exhaust memory.
 */
function stepsTo([name, ...others]: readonly string[], container: Content | undefined): Path {
  if (name === undefined) return []
  const members = membersOf(container)
  const step = members.has(Number(name)) ? Number(name) : name
  return [step, ...stepsTo(others, members.get(step))]
}

function flatten(
  kinds: Kinds,
  { path, content }: NonNullable<FileLocation['entity']>,
  located: readonly Located[],
): JsonObject {
  const holdsEntities = (name: string, list: Json) =>
    kinds.includes(name) && Array.isArray(list) && list.some(isObject)
  const value = content.value as JsonObject
  const { name, id, tags } = value
  return {
    entity_type: String(path.at(-2)).replace(/s$/, ''),
    ...(typeof name === 'string' && { entity_name: name }),
    ...(typeof id === 'string' && { entity_id: id }),
    ...(Array.isArray(tags) && { entity_tags: tags }),
    entity: Object.fromEntries(Object.entries(value).filter((member) => !holdsEntities(...member))),
    errors: located.map(({ error }) => ({
      ...(error.field ? { type: 'field', field: error.field } : { type: 'entity' }),
      message: messageOf(error),
    })),
  }
}

/**
 * Prefixes a `not-supported` error with the plugin names. One error covers all missing plugins, so its
 * location cannot identify them.
 */
function messageOf({ code, entity, message }: ReportedError): string {
  return code === 'not-supported' ? `${entity}: ${message}` : message
}

/**
 * Stores a message unless the path already has one. Keys come from the file, so they can be `__proto__` or
 * `length`.
 */
function put(fields: Fields, [step = '', ...others]: Path, message: string): void {
  if (Array.isArray(fields)) {
    if (typeof step !== 'number') return
    while (fields.length < step) fields.push(null)
  }
  const before = Object.hasOwn(fields, step) ? fields[step] : null
  const set = (value: Json) => setMember(fields as Record<string, Json>, String(step), value)
  if (others.length === 0) {
    if (!before) set(message)
    return
  }
  if (!before || typeof before === 'string') set(typeof others[0] === 'number' ? [] : {})
  put(fields[step] as Fields, others, message)
}
