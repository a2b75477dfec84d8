// The paths of `google.api.http`, such as `/v1/{name=shelves/*}/books/{id}:move` (google/api/http.proto).
import { normalizePath } from '../../../base/http/request-path.ts'

interface Variable {
  /** The path of a field, such as `book.id`. */
  readonly name: string
  /** The index of its first segment. */
  readonly from: number
  /** The index after its last segment; undefined if it ends in `**`. */
  readonly to: number | undefined
}

const segmentSyntax = String.raw`(?:\*\*?|[^/*{}:]+)`
const variableSyntax = String.raw`\{([\w.]+)(?:=(${segmentSyntax}(?:/${segmentSyntax})*))?\}`
const partSyntax = `/(?:${variableSyntax}|(${segmentSyntax}))`
const templateSyntax = new RegExp(`^(?<parts>(?:${partSyntax})*)(?<suffix>/|:[^/*{}]+)?$`)

export class PathTemplate {
  /** Literal text, `*` for one segment, or `**` for all the rest. */
  readonly #segments: string[] = []
  readonly #variables: Variable[] = []
  /** A verb with its colon, a final slash, or nothing. */
  readonly #suffix: string

  /** @throws {Error} if `text` is not a valid template */
  constructor(text: string) {
    const { parts, suffix = '' } = templateSyntax.exec(text)?.groups ?? {}
    if (parts === undefined || !text.startsWith('/'))
      throw new Error(`'${text}' is not a valid path template`)
    this.#suffix = normalized(suffix)
    for (const [, name, inner = '*', plain] of parts.matchAll(new RegExp(partSyntax, 'g'))) {
      const from = this.#segments.length
      const to = this.#segments.push(...(plain ?? inner).split('/').map(normalized))
      if (name !== undefined) this.#variables.push({ name, from, to: inner.endsWith('**') ? undefined : to })
    }
    if (this.#segments.slice(0, -1).includes('**')) throw new Error(`'${text}' has ** before its end`)
  }

  get variableNames(): string[] {
    return this.#variables.map(({ name }) => name)
  }

  get hasVerb(): boolean {
    return this.#suffix.startsWith(':')
  }

  /**
   * @param path  normalized, so only reserved characters are still escaped
   * @param allowsEmptyRest  lets `**` match no segment
   * @returns  the values of the variables, or undefined if the path does not match
   */
  match(path: string, allowsEmptyRest: boolean): Map<string, string> | undefined {
    if (!path.endsWith(this.#suffix)) return undefined
    const pathSegments = path
      .slice(0, path.length - this.#suffix.length)
      .split('/')
      .slice(1)
    if (pathSegments.length > this.#segments.length && this.#segments.at(-1) !== '**') return undefined
    const fits = (segment: string, i: number) =>
      (allowsEmptyRest && segment === '**') || matches(segment, pathSegments[i])
    if (!this.#segments.every(fits)) return undefined
    return new Map(this.#variables.map((variable) => [variable.name, variableValue(variable, pathSegments)]))
  }
}

/** Normalizes the percent-escapes of a literal in the same way as a request path. */
function normalized(literal: string): string {
  if (!literal.includes('%')) return literal
  return normalizePath(Buffer.from(`/${literal}`).toString('latin1'))?.slice(1) ?? literal
}

function matches(segment: string, pathSegments: string | undefined): boolean {
  return segment.startsWith('*') ? Boolean(pathSegments) : segment === pathSegments
}

/** A value of several segments keeps `%2F`, which would otherwise look like one of its separators. */
function variableValue({ from, to }: Variable, pathSegments: readonly string[]): string {
  const escapes = to === from + 1 ? /%[0-7][\dA-F]/g : /%(?!2F)[0-7][\dA-F]/g
  return pathSegments.slice(from, to).join('/').replace(escapes, decodeURIComponent)
}
