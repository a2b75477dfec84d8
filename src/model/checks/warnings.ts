// Finds values that are valid, but will not do what their author means. A write stores them, and says so.

import { isObject, type Json, type Row } from '../../base/json.ts'
import type { Field, Fields } from '../schema.ts'
import { isMeantAsReference } from '../tables/reference-text.ts'
import { isVaultReference } from './formats.ts'

export interface Warning {
  /** Names of fields and indexes of elements, from the row down to the value. */
  readonly path: readonly (string | number)[]
  readonly message: string
}

/** @param row  valid by `fields` */
export function findWarnings(fields: Fields, row: Row, nowMs: number): Warning[] {
  const warnings: Warning[] = []
  const visit = (field: Field | undefined, value: Json, path: Warning['path']): void => {
    if (!field || value === null) return
    if (field.referenceable && isVaultReference(value)) return
    // Code can name a reference, as in `kong.vault.get`. The field's own finding then says more.
    const own = isVaultReference(value) ? undefined : field.warn?.(value, nowMs)
    const message = own ?? warnOfReference(field, value)
    if (message !== undefined) warnings.push({ path, message })
    if (Array.isArray(value)) {
      for (const [index, element] of value.entries()) visit(field.elements, element, [...path, index])
    } else if (isObject(value)) {
      for (const [name, inner] of Object.entries(value))
        visit(field.values ?? field.fields?.[name], inner, [...path, name])
    }
  }
  visit({ type: 'record', fields }, row, [])
  return warnings
}

function warnOfReference({ referenceable }: Field, value: Json): string | undefined {
  if (typeof value !== 'string' || !isMeantAsReference(value)) return undefined
  return referenceable
    ? 'the vault reference is not replaced, as it is not the whole value'
    : 'the vault reference is not replaced, as this field takes none: write the value itself'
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
