// Values as people type them: a list has a member on each line, a map a `name: value`. Other structures are JSON.
import { isObject, type Json } from '../../base/json.ts'
import { idOf, kindOfEntity } from '../kinds.ts'
import { nameOf } from '../state/names.ts'
import type { FieldSchema, FormField } from './schema.ts'

export type Notation = 'line' | 'block' | 'list' | 'map' | 'json' | 'reference'

export class TextInvalid extends Error {}

/** No member of these lists can have a comma, so commas separate them, too. */
const commaLists = /(^|\.)(hosts|snis|tags|methods|ca_certificates|scopes|\w*_names|\w*(?<!\.)_headers)$/

const pemFields = /^(cert|key)_alt$|^(cert|rsa_public_key)$/

export function notationOf({ path, type, elements, values, encrypted }: FormField): Notation {
  const isScalar = (field: FieldSchema | undefined) =>
    ['string', 'integer', 'number'].includes(field?.type ?? '')
  if (type === 'foreign') return 'reference'
  if (type === 'array' || type === 'set') return isScalar(elements) ? 'list' : 'json'
  if (type === 'map') return isScalar(values?.elements ?? values) ? 'map' : 'json'
  const hasLines =
    pemFields.test(path) || (path === 'key' && encrypted) || ['config.body', 'expression'].includes(path)
  return hasLines ? 'block' : 'line'
}

export function formatValue(field: FormField, value: Json): string {
  if (value === null) return ''
  switch (notationOf(field)) {
    case 'reference': {
      const kind = kindOfEntity(field.reference ?? '')
      return kind?.key ? nameOf(kind, value) : (idOf(value) ?? '')
    }
    case 'list':
      return [value].flat().join(field.elements?.type === 'string' ? '\n' : ', ')
    case 'map':
      return Object.entries(isObject(value) ? value : {})
        .flatMap(([name, values]) => [values].flat().map((one) => `${name}: ${one}`))
        .join('\n')
    case 'json':
      return JSON.stringify(value, null, 2)
    default:
      return String(value)
  }
}

/** Leaves it to the Admin API to refuse values of a wrong type. @throws {TextInvalid} */
export function parseText(field: FormField, text: string): Json {
  // A required list may be empty, but not null.
  if (text.trim() === '') return Array.isArray(field.default) && field.default.length === 0 ? [] : null
  switch (notationOf(field)) {
    case 'reference':
      return {
        [isUuid(text.trim()) ? 'id' : (kindOfEntity(field.reference ?? '')?.key ?? 'id')]: text.trim(),
      }
    case 'list': {
      const hasCommas = field.elements?.type !== 'string' || commaLists.test(field.path)
      return splitText(text, hasCommas ? /[\n,]/ : /\n/).map((line) => parseScalar(field.elements, line))
    }
    case 'map':
      return parseMap(field.values, splitText(text, /\n/))
    case 'json':
      try {
        return JSON.parse(text)
      } catch (error) {
        throw new TextInvalid(`This is not JSON: ${(error as Error).message}`)
      }
    case 'block':
      return text
    default:
      // Blanks may be part of a secret.
      return parseScalar(field, field.encrypted ? text : text.trim())
  }
}

function splitText(text: string, separator: RegExp): string[] {
  return text.split(separator).flatMap((part) => part.trim() || [])
}

function parseScalar(field: FieldSchema | undefined, text: string): Json {
  return field?.type !== 'string' && Number.isFinite(Number(text)) ? Number(text) : text
}

function parseMap(values: FieldSchema | undefined, lines: readonly string[]): Json {
  const map = new Map<string, Json>()
  for (const line of lines) {
    const [, name, text = ''] = /^([^:]+?)\s*:\s*(.*)$/.exec(line) ?? []
    if (name === undefined) throw new TextInvalid(`“${line}” has to be like “name: value”`)
    const value = parseScalar(values?.elements ?? values, text)
    map.set(name, values?.elements ? [...((map.get(name) ?? []) as Json[]), value] : value)
  }
  return Object.fromEntries(map)
}

function isUuid(text: string): boolean {
  return /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(text)
}
