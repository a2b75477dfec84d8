// A reference to another row as people type it: a name or an id.
import type { Json } from '../../base/json.ts'
import { idOf, kindOfEntity } from '../kinds.ts'
import { nameOf } from '../state/names.ts'
import type { FormField } from './form-field.ts'

export function formatReference({ reference = '' }: FormField, value: Json): string {
  if (value === null) return ''
  const kind = kindOfEntity(reference)
  return kind?.key ? nameOf(kind, value) : (idOf(value) ?? '')
}

export function parseReference({ reference = '' }: FormField, typed: string): Json {
  const text = typed.trim()
  if (text === '') return null
  return { [isUuid(text) ? 'id' : (kindOfEntity(reference)?.key ?? 'id')]: text }
}

function isUuid(text: string): boolean {
  return /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(text)
}
