// Fields, and checks of fields, that several plugins of Kong 0.8 have.

import type { Json } from '../../base/json.ts'
import type { FieldVerdict, TableField } from '../../model/tables/define.ts'
import { isFieldName } from '../../plugins/kit/header-field.ts'

export const hideCredentialsField = {
  type: 'boolean',
  default: false,
  help: 'hide the credentials from the upstream and from logs',
} as const satisfies TableField

/** Trims a secret that arrives in a header, which can't transport white space at its ends (RFC 9110, 5.5). */
export function trimToken(value: Json): FieldVerdict {
  return { value: String(value).trim() }
}

/** Validates the field `header_name`. */
export function checkHeaderName(value: Json): FieldVerdict {
  if (isFieldName(String(value))) return undefined
  return { error: `header_name: not a valid header name: '${value}'` }
}
