// Formats and parses a reference to another row as users type it: a name or an id.
import { isObject, type Json } from '../../../base/json.ts'
import { caCertificates, idOf, kindOfEntity } from '../kinds.ts'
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

/** Schema documents declare these references as plain ids. */
export function isCaCertificateList({ path, elements }: FormField): boolean {
  return /(^|\.)ca_certificates$/.test(path) && elements?.uuid === true
}

/** Adds a part of the id, since a CA keeps its name when it gets a new certificate. */
export function caCertificateLabel(id: Json): string {
  return `${nameOf(caCertificates, id)} (${String(id).slice(0, 8)})`
}

/** Replaces references with names, and returns any other value unchanged. */
export function describeReferences(field: FormField, value: Json): Json {
  if (isCaCertificateList(field) && Array.isArray(value)) return value.map(caCertificateLabel)
  const kind = kindOfEntity(field.reference ?? '')
  if (!kind || kind.owner || !isObject(value)) return value
  return isUuid(String(value.id)) ? nameOf(kind, value) : Object.values(value).join()
}

export function isUuid(text: string): boolean {
  return /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(text)
}
