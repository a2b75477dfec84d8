// Reports a change field by field, with secrets masked. Plans, undos and the history share this report.

import { isDeepStrictEqual } from 'node:util'
import { isObject, type Json, mapStrings, type Row, stringsIn } from '../../../base/json.ts'
import { isSealed } from '../../../base/sealed-row.ts'
import { replaceSecrets } from '../../../base/secret-text.ts'
import type { Entity, Field } from '../../../model/schema.ts'
import { maskField, maskRow } from '../../../model/secrets/masked-row.ts'
import { mask, maskWithNames } from '../../../model/tables/masks.ts'
import type { ReportedChange, ReportedField } from '../../../reports/configuration-change.ts'
import { documentBytes, holdsDocument } from '../../../reports/schema-documents.ts'
import { withoutRandomValues } from '../entry.ts'
import type { FileSecrets } from '../reading/file-secrets.ts'
import { fieldsOf, isSameValue, withoutDefaults } from './comparison.ts'
import type { Change, Plan } from './plan.ts'

type Difference = readonly [path: string, old: Json, next: Json]

/** The report of a new row omits these fields: the gateway sets them, or the label already shows them. */
const impliedFields = ['id', 'created_at', 'updated_at', 'name']

export interface Masking {
  /** Shows the strings that custom plugins do not declare as secrets. Never set for a read-only token. */
  readonly showsCustomStrings?: boolean
  /** Shows the values that `maskRow` hides, except those of fields that are declared as secrets. */
  readonly showsValues?: boolean
  /** Used to mask the fields whose values came from environment variables. */
  readonly files?: FileSecrets | undefined
}

/** The real rows decide which fields differ, because two masked values would always look equal. */
export function reportChange(
  change: Change,
  entity: Entity,
  nameOf: Plan['nameOf'],
  { showsCustomStrings = false, showsValues = false, files }: Masking = {},
): ReportedChange {
  const real = reportRows(change, entity, nameOf)
  const hide = (row: Row | undefined) =>
    showsValues ? row : row && maskRow(entity, row, !showsCustomStrings)
  const [before, after] = [hide(change.before), hide(change.after)]
  const isPlain = isDeepStrictEqual([before, after], [change.before, change.after])
  const masked = { ...change, ...(before && { before }), ...(after && { after }) }
  const shown = isPlain ? real : reportRows(masked, entity, nameOf)
  const fields = Object.entries(real.fields).map(([realPath, field]) => {
    const path = truncateMaskedPath(after, truncateMaskedPath(before, realPath))
    if (holdsDocument(realPath) && isPlainText(field)) return [path, maskedFieldWithSizes(field)] as const
    const isFilled = files?.isFilled(change.entry, realPath, field.new) && !entity.fields[realPath]?.reference
    const values = (isFilled ? undefined : shown.fields[path]) ?? maskedField(field)
    const changed = isPairList(after, path) || isPairList(before, path) ? changedNames(field) : []
    return [path, changed.length > 0 ? { ...values, changed } : values] as const
  })
  // The key of a custom plugin's entity can be a masked string.
  const hiddenKey = real.name !== null && real.name !== shown.name ? [real.name] : []
  const report = {
    ...shown,
    label: replaceSecrets(shown.label, hiddenKey, mask),
    fields: Object.fromEntries(fields),
  }
  if (!files) return report
  // The label of a renamed entity has its old name.
  const key = entity.key ?? entity.keyWithin ?? 'name'
  const renamed = real.fields[key]
  const isOldFilled = renamed?.old && files.isFilled(change.entry, key, renamed.new)
  const label = isOldFilled ? replaceSecrets(report.label, [String(renamed.old)], mask) : report.label
  return withoutFilledNames({ ...report, label }, entity, files)
}

function reportRows(change: Change, entity: Entity, nameOf: Plan['nameOf']): ReportedChange {
  const { action, kind, label, before, after, entry } = change
  const row = (entry && after && !before ? withoutRandomValues(entry, after) : (after ?? before)) as Row
  const name = row[entity.key ?? entity.keyWithin ?? 'name'] ?? null
  const isSecret = entity.secrets?.includes(entity.key ?? '')
  const differences = action === 'delete' ? [] : differencesOf({ ...change, after: row }, entity, nameOf)
  return {
    action,
    entity: kind,
    id: row.id as string,
    label,
    name: kind === 'plugins' ? (row.name as string) : isSecret ? null : (name as string | null),
    fields: Object.fromEntries(differences.map(([path, old, next]) => [path, { old, new: next }])),
  }
}

/** Masks a field. A newly set value keeps its structure, which the CLI uses to summarize a new entity. */
function maskedField({ old, new: next }: ReportedField): ReportedField {
  return old === null ? { old, new: maskWithNames(next) } : { old: mask, new: next === null ? null : mask }
}

/** False for an encrypted value, whose size is unknown, and for a custom plugin's field of another type. */
function isPlainText({ old, new: next }: ReportedField): boolean {
  return [old, next].every((value) => value === null || (typeof value === 'string' && value !== mask))
}

function maskedFieldWithSizes(field: ReportedField): ReportedField {
  return {
    ...maskedField(field),
    ...(typeof field.old === 'string' && { old_bytes: documentBytes(field.old) }),
    ...(typeof field.new === 'string' && { new_bytes: documentBytes(field.new) }),
  }
}

/** Returns true if the field holds masked `name:value` pairs, such as request-transformer's headers. */
function isPairList(masked: Row | undefined, path: string): boolean {
  const list = path
    .split('.')
    .reduce<Json | undefined>((at, name) => (isObject(at) ? at[name] : null), masked)
  return Array.isArray(list) && list.some((pair) => String(pair).endsWith(`:${mask}`))
}

function changedNames({ old, new: next }: ReportedField): string[] {
  const pairs = old === null ? [] : new Set(stringsIn(old)).symmetricDifference(new Set(stringsIn(next)))
  return [...new Set([...pairs].flatMap((pair) => /^([^:]*):/.exec(pair)?.[1] ?? []))]
}

/** Variables can also fill the names of entities, of headers, and of the members of a map. */
function withoutFilledNames(report: ReportedChange, entity: Entity, files: FileSecrets): ReportedChange {
  const maskName = (name: string) => files.maskLabel(name)
  const fields = Object.entries(report.fields).map(([path, field]) => [
    path.replace(/(?<=\.).*/s, (inner) => files.maskText(inner)),
    entity.fields[path]?.reference
      ? mapStrings(field, maskName)
      : { ...field, ...(field.changed && { changed: field.changed.map((name) => files.maskText(name)) }) },
  ])
  const { label, name } = report
  return {
    ...report,
    label: maskName(label),
    name: name && maskName(name),
    fields: Object.fromEntries(fields),
  }
}

/**
 * Cuts a path where it enters a map with masked keys, and ends it with the mask. The full path would reveal a
 * key.
 */
function truncateMaskedPath(masked: Row | undefined, path: string): string {
  const names = path.split('.')
  let value: Json | undefined = masked
  for (const [i, name] of names.entries()) {
    if (!isObject(value)) break
    if (Object.hasOwn(value, mask)) return [...names.slice(0, i), mask].join('.')
    value = value[name]
  }
  return path
}

function differencesOf(
  { action, before, after = {}, fields }: Change,
  entity: Entity,
  nameOf: Plan['nameOf'],
): Difference[] {
  const known = fieldsOf(entity, after)
  const chosen = action === 'create' ? withoutDefaults(known, after) : after
  const columns =
    action === 'create' ? Object.keys(chosen).filter((name) => !impliedFields.includes(name)) : fields
  return columns.flatMap((name) => {
    const { reference } = known[name] ?? {}
    if (reference) {
      const [old, next] = [before?.[name], after[name]].map((id) =>
        id ? nameOf(reference, id as string) : null,
      )
      return [[name, old ?? null, next ?? null]]
    }
    if (name === 'expires_at' && entity.expires) return [[name, dateOf(before), dateOf(after)]]
    const field = entity.secrets?.includes(name) ? { type: 'string' as const, encrypted: true } : known[name]
    return [...differences(field, name, before?.[name] ?? null, chosen[name] ?? null)]
  })
}

function dateOf({ expires_at }: Row = {}): string | null {
  return expires_at ? new Date(Number(expires_at)).toISOString() : null
}

function* differences(field: Field | undefined, path: string, old: Json, next: Json): Iterable<Difference> {
  if (isSameValue(field, old, next)) return
  const isHidden = field?.encrypted || field?.elements?.encrypted || isSealed(old) || isSealed(next)
  if (isHidden) yield [path, old && mask, next && mask]
  else if (isObject(next) && (isObject(old) || old === null)) {
    for (const name of new Set([...Object.keys(old ?? {}), ...Object.keys(next)]))
      yield* differences(
        field?.values ?? field?.fields?.[name],
        `${path}.${name}`,
        old?.[name] ?? null,
        next[name] ?? null,
      )
  } else if (field && hasSecret(field.elements ?? field))
    yield [path, maskField(field, old), maskField(field, next)]
  else yield [path, old, next]
}

/**
 * Whether the field contains a secret at any depth. Needed for values that are reported as one unit: lists of
 * records, and removed records.
 */
function hasSecret({ encrypted, fields = {} }: Field): boolean {
  return encrypted === true || Object.values(fields).some(hasSecret)
}
