// The tables of fields in the manual, for entities and for plugins.
import { isObject, type Json } from '../../../src/base/json.ts'
import type { Field, Fields } from '../../../src/model/schema.ts'
import { familyMeaning } from './field-families.ts'

/** A field with its path. Dots separate nested records, and `[]` stands for each element of a list. */
export type NamedField = readonly [path: string, field: Field, optionalRecord?: string]

/** Returns the leaf fields: each record is replaced by its members. Previous names of fields are left out. */
export function leavesOf(fields: Fields, prefix = ''): NamedField[] {
  return Object.entries(fields).flatMap(([name, field]): NamedField[] => {
    const path = prefix + name
    if (field.isInternal || 'deprecation' in field) return []
    if (field.fields) {
      const members = leavesOf(field.fields, `${path}.`)
      if (field.required !== false && !field.default) return members
      return members.map(([own, member]) => [own, member, path])
    }
    return [
      [path, field],
      ...leavesOf(field.elements?.fields ?? {}, `${path}[].`),
      ...leavesOf(field.values?.fields ?? {}, `${path}.<name>.`),
    ]
  })
}

/**
 * Fields that differ only in their names share a row. The fields of a record stay together, unless they are
 * in a family (field-families.ts). Fields without effect get no rows, but one line below the table.
 */
export function fieldTable(fields: readonly NamedField[]): string {
  const { used = [], unused = [] } = Object.groupBy(fields, ([, { isWithoutEffect }]) =>
    isWithoutEffect ? 'unused' : 'used',
  )
  const table = [
    '| Field | Values | Default | Meaning |',
    '|---|---|---|---|',
    ...Map.groupBy(used, (field) =>
      field[0].includes('.') && !familyMeaning(field[0]) ? field : cellsOf(field),
    )
      .values()
      .map(rowOf),
  ].join('\n')
  if (unused.length === 0) return table
  const byReason = Map.groupBy(unused, ([, { description = '' }]) =>
    description.slice(noEffect.length).replace(/\.$/, ''),
  )
  const parts = [...byReason].map(
    ([reason, own]) => `${inCode([...new Set(own.map(([path]) => shortPath(path, used)))])} (${reason})`,
  )
  return `${table}\n\nFields that have no effect: ${parts.join('; ')}.`
}

const noEffect = 'Has no effect: '

/** Returns the path of the enclosing record if no field in it has an effect. */
function shortPath(path: string, used: readonly NamedField[]): string {
  const [record = path] = path.split('.')
  return used.some(([other]) => other.startsWith(`${record}.`)) ? path : record
}

export function fieldRow(field: NamedField): string {
  return rowOf([field])
}

function rowOf(fields: readonly NamedField[]): string {
  return `| ${inCode(fields.map(([path]) => path))} | ${cellsOf(fields[0] as NamedField)} |`
}

const randomDefault = ' If not set, a random value is generated.'

/** Returns the cells after the name: type, default and meaning. */
function cellsOf([path, field, optionalRecord]: NamedField): string {
  const type = `${typeOf(field)}${field.unique ? ', unique' : ''}`
  const meaning = familyMeaning(path) ?? field.description ?? ''
  if (meaning.endsWith(randomDefault)) return `${type} | random | ${meaning.replace(randomDefault, '')}`
  return `${type} | ${defaultOf(field, optionalRecord)} | ${meaning}`
}

function typeOf({ type, one_of, between, gt, uuid, elements, values, reference }: Field): string {
  if (reference) return `reference to \`${reference}\``
  if (elements) return `list of ${typeOf(elements)}`
  if (values) return `map to ${typeOf(values)}`
  if (one_of) return inCode(one_of)
  if (between) return `${type}, ${between[0]} to ${between[1]}`
  if (gt === -1 && type === 'integer') return 'integer, 0 or greater'
  if (gt !== undefined) return `${type} greater than ${gt}`
  return uuid ? 'UUID' : type
}

function defaultOf({ default: usual, required, auto, elements }: Field, optionalRecord?: string): string {
  if (auto) return 'generated'
  const demand = optionalRecord ? `required if \`${optionalRecord}\` is set` : 'required'
  if (usual === undefined || usual === null) return required ? demand : '–'
  if (!Array.isArray(usual)) return inCode([usual])
  if (usual.length === 0) return '–'
  const choices = (elements?.fields?.name ?? elements)?.one_of
  return usual.length === choices?.length ? 'all' : inCode(usual)
}

/** Records, such as metrics, are shown by their name. */
export function inCode(values: readonly Json[]): string {
  return values.map((value) => `\`${isObject(value) ? value.name : value}\``).join(', ')
}
