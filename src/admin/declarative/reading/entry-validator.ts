// Validates entries and completes their fields by the rules of src/model: renames old fields, fills in
// defaults, converts types and resolves references.
import { isObject, type Json, type JsonObject, mapObject } from '../../../base/json.ts'
import { nearest } from '../../../base/text.ts'
import { isUuid } from '../../../model/checks/constraints.ts'
import { normalizePath } from '../../../model/checks/formats.ts'
import { withoutEditionDefaults } from '../../../model/edition-defaults.ts'
import { Fault, RecordFaults } from '../../../model/fault.ts'
import { chooseShape, type GatewayModel } from '../../../model/model.ts'
import { isPlaceholder } from '../../../model/row.ts'
import type { Entity, Field, Fields } from '../../../model/schema.ts'
import { configuredKinds } from '../../../model/stored.ts'
import {
  describeExternalReference,
  type Entry,
  type ExternalReference,
  foreignFields,
  labelOf,
} from '../entry.ts'
import { NotInFile } from '../errors.ts'
import { locationOf, type Member, membersOf, textOf } from '../yaml/source-locations.ts'
import { parseExpiry, withoutExpiry } from './expiry-fields.ts'
import type { Header } from './header.ts'
import type { Report } from './report.ts'
import { coerceScalars } from './scalar-types.ts'

/** Validation gets this id for every reference, because the referenced entry may have no id yet. */
const placeholderId = '00000000-0000-4000-8000-000000000000'

export class EntryValidator {
  readonly #model: GatewayModel
  readonly #report: Report
  readonly #keepsUnsafe: boolean
  /** The entries by id and by name, for resolving references. `nameOf` builds the keys. */
  readonly #known = new Map<string, Entry>()
  /**
   * Completed plugin fields by their input. Large files repeat a plugin on many routes, and it is validated
   * once.
   */
  readonly #plugins = new Map<string, JsonObject>()
  readonly #rejected = new Set<Entry>()

  constructor(model: GatewayModel, report: Report, entries: readonly Entry[], keepsUnsafe: boolean) {
    this.#model = model
    this.#keepsUnsafe = keepsUnsafe
    this.#report = report
    for (const entry of entries) {
      const { entity, source } = entry
      for (const field of ['id', entity.key ?? 'id']) {
        const value = textOf(membersOf(source).get(field))
        if (value !== undefined) this.#known.set(lookupKeyOf({ kind: entity.name, by: field, value }), entry)
      }
    }
  }

  async complete(entry: Entry): Promise<void> {
    const { entity, source } = entry
    const { version, tags } = entry.header
    const resolved = this.#resolve(entry)
    const fields = version === '3.0' ? resolved : withKong3Paths(resolved)
    const shape = chooseShape(entity, fields, undefined)
    if (shape instanceof RecordFaults)
      return this.#reject(entry, withUnknownFieldErrors(shape, entity, fields), entity.fields)
    const withStrings = coerceScalars(shape.fields, fields, source)
    const reduced = withoutEditionDefaults(entity, shape, withStrings)
    if (reduced.warnings.length > 0) this.#report.addWarnings(reduced.warnings, source, labelOf(entry))
    const given = adapters[entity.name]?.(reduced.input, shape.fields) ?? reduced.input
    const tagged = tags.length === 0 ? given : withTags(given, tags)
    const input = entity.expires ? withoutExpiry(tagged) : tagged
    const expiry = entity.expires && parseExpiry(given)
    if (expiry instanceof RecordFaults) return this.#reject(entry, expiry, shape.fields)
    const key = entity.name === 'plugins' ? JSON.stringify(input) : undefined
    const known = key && this.#plugins.get(key)
    if (known) {
      entry.fields = known
      return
    }
    const prepared = await this.#model.prepare(entity, { input, keepsUnsafe: this.#keepsUnsafe })
    const errors = prepared.kind === 'valid' ? checkHash(entry.header, entity, prepared.row) : prepared.faults
    if (prepared.kind !== 'valid' || errors) return this.#reject(entry, errors as RecordFaults, shape.fields)
    const row = withoutGenerated(shape.fields, prepared.row, input)
    entry.fields = expiry ? { ...row, ...expiry } : row
    if (prepared.warnings.length > 0) this.#report.addWarnings(prepared.warnings, source, labelOf(entry))
    else if (key) this.#plugins.set(key, row)
  }

  isValid(entry: Entry): boolean {
    return !this.#rejected.has(entry)
  }

  #reject(entry: Entry, errors: RecordFaults, fields: Fields): void {
    this.#rejected.add(entry)
    this.#report.addValidationErrors(
      errors,
      fields,
      entry.source,
      labelOf(entry),
      this.#listsIn(entry.entity),
    )
  }

  /** Returns the kinds that can be nested in an entity, so that a hint can correct a misspelt list name. */
  #listsIn({ name }: Entity): string[] {
    const refers = ({ fields }: Entity) => Object.values(fields).some(({ reference }) => reference === name)
    const names = [...this.#model.entities.values()].filter(refers).map((entity) => entity.name)
    return names.filter((kind) => configuredKinds(this.#model.entities).includes(kind))
  }

  /**
   * Records the target of each reference in `entry.references`, and returns the fields with `placeholderId`
   * in its place.
   */
  #resolve(entry: Entry): JsonObject {
    const { entity, fields, references, source } = entry
    const resolved: Record<string, Json> = { ...fields }
    for (const [name, kind] of foreignFields(entity)) {
      const member = membersOf(source).get(name)
      const found = references.get(name) ?? (member && this.#find(kind, member))
      if (!found) continue
      if (!('entity' in found)) this.#warn(entry, name, found, member as Member)
      references.set(name, found)
      resolved[name] = { id: placeholderId }
    }
    return resolved
  }

  /** Finds the target of a reference. A file gives its id or name, either as a string or inside a map. */
  #find(kind: string, member: Member): Entry | ExternalReference | undefined {
    const key = this.#model.entities.get(kind)?.key ?? 'id'
    const inner = membersOf(member)
    const value = textOf(inner.get('id') ?? inner.get(key) ?? member)
    if (value === undefined) return undefined
    const id = { kind, by: 'id', value }
    const named = { kind, by: key, value }
    const found = this.#known.get(lookupKeyOf(id)) ?? this.#known.get(lookupKeyOf(named))
    return found ?? (isUuid(value) ? id : named)
  }

  #warn(entry: Entry, field: string, outside: ExternalReference, member: Member): void {
    const place = { ...locationOf(member), entity: labelOf(entry), field }
    // The hint compares the name with every known name, which would take too long in large files.
    const known = this.#known.size > 1000 ? [] : [...this.#known.values()]
    const names = known.filter(({ entity }) => entity.name === outside.kind).map(nameIn)
    const name = outside.by === 'id' ? undefined : nearest(outside.value, names)
    const hint = name && `did you mean ${name}?`
    this.#report.addIssue(
      new NotInFile(`there is no ${describeExternalReference(outside)} in these files`, place, hint),
    )
  }
}

function nameIn({ entity, source }: Entry): string {
  return String((source.value as JsonObject)[entity.key ?? 'id'])
}

function lookupKeyOf({ kind, by, value }: ExternalReference): string {
  return `${kind} ${by} ${value}`
}

/** Adds an error for each unknown field, because a misspelt field name can be why no shape was found. */
function withUnknownFieldErrors(errors: RecordFaults, { fields }: Entity, given: JsonObject): RecordFaults {
  for (const name of Object.keys(given))
    if (!Object.hasOwn(fields, name)) errors.fields.set(name, new Fault('unknown-field'))
  return errors
}

function withTags(fields: JsonObject, tags: readonly string[]): JsonObject {
  const own = fields.tags ?? []
  return Array.isArray(own) ? { ...fields, tags: [...own, ...tags] } : fields
}

function checkHash({ isHashed }: Header, { hashed }: Entity, row: JsonObject): RecordFaults | undefined {
  const text = hashed && row[hashed.name]
  if (!isHashed || !hashed?.isUsed(row) || typeof text !== 'string') return undefined
  if (hashed.isHash(text) || hashed.isForeignHash?.(text)) return undefined
  return RecordFaults.of({ [hashed.name]: new Fault('plugin', 'must be a hash because _transform is false') })
}

/**
 * Omits references, and values that validation generated. Such values would differ from the stored ones in
 * every plan.
 */
function withoutGenerated(fields: Fields, row: JsonObject, given: JsonObject): JsonObject {
  return mapObject(row, (value, name) => {
    const field = fields[name] as Field
    const { auto, reference, fields: inner } = field
    const own = given[name] ?? null
    if (reference !== undefined || (auto && own === null) || isPlaceholder(field, own)) return undefined
    return inner && isObject(value) ? withoutGenerated(inner, value, isObject(own) ? own : {}) : value
  })
}

/** By kind: rewrites input that files may contain into the form that the Admin API takes. */
const adapters: Readonly<Record<string, (given: JsonObject, fields: Fields) => JsonObject>> = {
  /** Consistent hashing needs a value to hash, so an upstream without `hash_on` falls back to round-robin. */
  upstreams: (given) =>
    given.algorithm === 'consistent-hashing' && (given.hash_on ?? 'none') === 'none'
      ? { ...given, algorithm: 'round-robin' }
      : given,
  plugins({ config, ...given }, fields) {
    const known = fields.config?.fields ?? {}
    if (!isObject(config)) return config === undefined ? given : { ...given, config }
    const nameOf = (name: string) => {
      const currentName = legacyFieldNames[name]
      return currentName !== undefined && currentName in known && !(name in known) ? currentName : name
    }
    const entries = Object.entries(config).map(([name, value]) => [nameOf(name), value] as const)
    return { ...given, config: Object.fromEntries(entries) }
  },
}

/** Maps the names that plugin configurations used before Kong 3 to the current names. */
const legacyFieldNames: Readonly<Record<string, string>> = {
  whitelist: 'allow',
  blacklist: 'deny',
  functions: 'access',
}

/**
 * Converts paths to format 3.0. Older formats had no `~` prefix: any special character made a path a regular
 * expression.
 */
function withKong3Paths(fields: JsonObject): JsonObject {
  const { paths } = fields
  if (!Array.isArray(paths)) return fields
  const convert = (path: Json) => {
    if (typeof path !== 'string' || !path.startsWith('/')) return path
    return /^[\w.~%/-]*$/.test(path) ? normalizePath(path).replace(/\/+/g, '/') : `~${path}`
  }
  return { ...fields, paths: paths.map(convert) }
}
