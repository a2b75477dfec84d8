// The operator's own bodies for the errors of the gateway (docs/reference/error-pages.md). Templates have the
// syntax of Kong 3.9.

import { tryParseJson } from '../json.ts'
import { formatError, preferredType } from './error-formats.ts'

export interface ErrorTemplateOptions {
  /** The texts of the templates, by media type. */
  readonly texts: Readonly<Record<string, string>>
  /** The setting `error_default_type`. */
  readonly defaultType: string
}

export interface ErrorDetails {
  readonly message: string
  readonly id: string | undefined
  /** The client's `Accept` header. */
  readonly accept: string | undefined
  /** The `Content-Type` that the response has without templates. Default: JSON. */
  readonly originalType?: string | undefined
}

export interface ErrorPage {
  readonly body: string
  /** The value for `Content-Type`. */
  readonly type: string
}

const json = 'application/json'
const plain = 'text/plain'

/** Any other `%` stands for itself, as in `width: 100%`. */
const placeholder = /%(?:[sq%]|\.(\d+)s)/g

export class ErrorTemplates {
  readonly #options: ErrorTemplateOptions

  constructor(options: ErrorTemplateOptions) {
    this.#options = options
  }

  /** Returns undefined if the response keeps its default body. */
  render({ message, id = '', accept, originalType = json }: ErrorDetails): ErrorPage | undefined {
    const { texts, defaultType } = this.#options
    const original = preferredType(originalType)
    const takesDefault = accept === undefined && original !== json
    const wanted = takesDefault ? defaultType : preferredType(accept ?? json)
    if (wanted === 'application/grpc') return undefined
    if (takesDefault && wanted !== plain && !(wanted in texts)) return formatError(wanted, message, id)
    const type = wanted in texts ? wanted : original
    const text = texts[type]
    if (text === undefined) return undefined
    return { body: fill(text, type, [message, id]), type: `${type}; charset=utf-8` }
  }
}

/** Returns the reason why a text cannot be the template for a media type, or undefined if it can. */
export function findTemplateError(text: string, type: string): string | undefined {
  const count = text.match(placeholder)?.filter((found) => found !== '%%').length ?? 0
  if (count > 2)
    return `the file contains %s ${count} times, but the only available values are the message and the request id`
  if (type !== json) return undefined
  const isJson = tryParseJson(fill(text, type, ['message', 'id'])) !== undefined
  return isJson ? undefined : 'the file must be JSON, with each %s inside quotes'
}

/**
 * Attaches the message to an error response whose body is not `{ message }`, so that templates apply to it.
 */
export function withErrorText<Response extends object>(response: Response, errorText: string): Response {
  return Object.assign(response, { errorText })
}

function fill(text: string, type: string, values: readonly string[]): string {
  let next = 0
  return text.replace(placeholder, (found, lengthMax: string | undefined) => {
    if (found === '%%') return '%'
    const value = (values[next++] ?? '').slice(0, Number(lengthMax ?? Number.POSITIVE_INFINITY))
    return found === '%q' ? `"${escapeFor(type, value)}"` : escapeFor(type, value)
  })
}

/**
 * A template may have a value inside an attribute, so quotes are escaped too. XML cannot hold control
 * characters.
 */
function escapeFor(type: string, value: string): string {
  if (type === plain) return value
  if (type === json) return JSON.stringify(value).slice(1, -1)
  return value
    .replace(/[<>&"'`\\]/g, (char) => `&#${char.charCodeAt(0)};`)
    .replace(/[^\t\n\r -\ufffd]/g, '\ufffd')
}
