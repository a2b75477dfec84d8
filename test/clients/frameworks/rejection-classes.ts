// The classes of request that a service accepts although its document does not allow them, so that
// oas-validation rejects them. docs/guides/request-validation.md lists each under the same name.
import type { Exchange } from './comparison.ts'

export type RejectionClass = keyof typeof messagesByClass

const parameter = String.raw`^(?:(?:query|path) parameter|cookie|header) \S+ (?:/\d+ )?`

const messagesByClass = {
  'Wrong JSON type': /^body (?:\/.* )?must be (?:an? (?:string|integer|number|boolean|object|array))/s,
  // A slug that may be blank is a oneOf.
  'Value that the service cleans up':
    /^body \/(?:.* must (?:not have duplicate|have at most \d+ char|match the pattern)|slug must match one of)/s,
  'Loose parameter value': new RegExp(
    `${parameter}must be (?:an? \\w+|one of the allowed values|valid UTF-8)`,
  ),
  'Repeated or misspelled parameter': new RegExp(`${parameter}must (?:not be repeated|be spelled exactly)`),
  'Undeclared path or method': /^method and path must match an operation$/,
  'Undeclared body or media type': /^(?:body is not allowed|Content-Type must be )/,
  'Nonstandard JSON':
    /^(?:body must (?:be valid JSON|not repeat a key)|Content-Type must have charset UTF-8)$/,
  'Oversized JSON': /^body must not be nested more than/,
}

export const rejectionClasses = Object.keys(messagesByClass) as RejectionClass[]

/** Returns undefined if the request was forwarded, or was rejected for a reason that no class has. */
export function classOf({ proxied }: Exchange): RejectionClass | undefined {
  if (proxied.isForwarded) return undefined
  const { message } = JSON.parse(proxied.body)
  return rejectionClasses.find((name) => messagesByClass[name].test(message))
}
