// A route's condition on one request header.
import { HeaderRegex } from '../../../model/regex/header-regex.ts'
import type { Headers } from '../../http/headers.ts'

export interface HeaderCondition {
  /** As `headerKey` returns it. */
  readonly key: string
  /** In lower case. One of these values, or one of `regexes`, must match one of the request's values. */
  readonly values: readonly string[]
  readonly regexes: readonly HeaderRegex[]
}

export function headerConditions(headers: { readonly [name: string]: readonly string[] }): HeaderCondition[] {
  return Object.entries(headers).map(([name, values]) => ({
    key: headerKey(name),
    values: values
      .filter((value) => !value.startsWith(HeaderRegex.mark))
      // Like the request's values: each byte is one character.
      .map((value) => Buffer.from(value).toString('latin1').toLowerCase()),
    regexes: values
      .filter((value) => value.startsWith(HeaderRegex.mark))
      .map((value) => new HeaderRegex(value)),
  }))
}

/** Names ignore case, and `_` is `-`. */
export function headerKey(name: string): string {
  return name.toLowerCase().replaceAll('_', '-')
}

export function isHeaderMet({ key, values, regexes }: HeaderCondition, headers: Headers): boolean {
  return headerValues(headers, key).some(
    (value) => values.includes(value.toLowerCase()) || regexes.some((regex) => regex.matches(value)),
  )
}

/** Returns the values of all fields of that name, as they were sent. */
export function headerValues(headers: Headers, key: string): string[] {
  const values: string[] = []
  for (const field of headers.fields) {
    const { lower } = field.header
    if (lower === key || (lower.length === key.length && lower.includes('_') && headerKey(lower) === key))
      values.push(field.value)
  }
  return values
}
