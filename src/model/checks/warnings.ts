// Finds values that are valid, but will not do what their author intends. A write stores them, and returns a
// warning.

import { isObject, type Json, type Row } from '../../base/json.ts'
import type { Field, Fields } from '../schema.ts'
import { isMeantAsReference, referenceStart } from '../tables/reference-text.ts'
import { isVaultReference } from './formats.ts'

export interface Warning {
  /** Names of fields and indexes of elements, from the row down to the value. */
  readonly path: readonly (string | number)[]
  readonly message: string
}

/** @param row  a row that is valid according to `fields` */
export function findWarnings(fields: Fields, row: Row, nowMs: number): Warning[] {
  const warnings: Warning[] = []
  // Few values have a warning, so only these get a copy of the path.
  const path: (string | number)[] = []
  const visit = (field: Field | undefined, value: Json, step: string | number): void => {
    if (!field || value === null) return
    const isReference = isVaultReference(value)
    if (isReference && field.referenceable) return
    path.push(step)
    const fieldWarning = isReference ? undefined : field.warn?.(value, nowMs)
    const message = fieldWarning ?? warnOfReference(field, value)
    if (message !== undefined) warnings.push({ path: [...path], message })
    if (Array.isArray(value)) {
      for (let index = 0; index < value.length; index++) visit(field.elements, value[index], index)
    } else if (isObject(value)) {
      for (const name in value) visit(field.values ?? field.fields?.[name], value[name] as Json, name)
    }
    path.pop()
  }
  for (const name in row) visit(fields[name], row[name] as Json, name)
  return warnings
}

function warnOfReference({ referenceable, embeds }: Field, value: Json): string | undefined {
  // Lua passes its references to `kong.vault`.
  if (typeof value !== 'string' || !isMeantAsReference(value) || value.includes('kong.vault'))
    return undefined
  if (embeds)
    return embeds.referencesIn(value).length < value.split(referenceStart).length - 1
      ? 'the vault reference is not resolved: it must be in the value, outside $(…), and contain no spaces'
      : undefined
  return referenceable
    ? 'the vault reference is not resolved because it is not the whole value'
    : 'the vault reference is not resolved because this field does not support references: enter the value directly'
}

export function describeWarning({ path, message }: Warning): string {
  return `${printPath(path)}: ${message}`
}

/** For example `config.redis.port`, `paths[1]`. */
export function printPath(path: Warning['path']): string {
  return path
    .map((step) => (typeof step === 'number' ? `[${step}]` : `.${step}`))
    .join('')
    .replace(/^\./, '')
}
