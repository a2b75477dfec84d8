// Substitutes placeholders from the environment: `${{ env "DECK_X" }}`, and optionally `$X` and `${X}`.
// Values are inserted after parsing, so their quotes and newlines cannot break the YAML. Until then, each
// placeholder is replaced by a marker of the same length, which keeps the column numbers of errors correct.

export type Environment = Readonly<Record<string, string | undefined>>

/**
 * Captures the variable of decK's placeholder. Its quotes may be escaped, as in a JSON file. Filters after
 * `|` are ignored: they only tell decK how to put the value into YAML.
 */
const envCall = /\s*env\s+\\?["`]([^"`\\}]+)\\?["`]\s*(?:\|[^}]*)?\}\}/
/** Text that is the same before and after parsing, since it has no escape and cannot end a string. */
const plainText = /(?:[^}"'\\$]|"\w+"|'\w+')*\}\}/
/** If the braces hold anything else, only `${{` matches, so that the parser still sees the rest. */
const deckPattern = new RegExp(
  String.raw`\$\{\{(?=[^}\n]{0,1000}\}\})(?:${envCall.source}|${plainText.source})?`,
)
const shellPattern = /\$\{[A-Za-z_]\w*\}|\$[A-Za-z_]\w*/

/**
 * Markers begin with a private-use code point. It takes two UTF-16 units, like the shortest placeholder,
 * `$X`.
 */
const firstMarkerCodePoint = 0x10_0000
const markerPattern = /[\u{100000}-\u{10fffd}]\ue000*/gu

/** A keyword of JSON Schema that looks like a variable, as a key or in a pointer. */
const schemaKeyword =
  /^\$(?:ref|id|schema|defs|comment|anchor|vocabulary|(?:dynamic|recursive)(?:Ref|Anchor))(?:["']? ?:|\/)/
/** Text that starts like this is meant for decK, even if it is malformed. */
const envCallStart = /^\$\{\{-?\s*env\s/

export interface FillOptions {
  /** True for an embedded document, such as `api_spec`, whose text may look like placeholders. */
  readonly isDocument: boolean
  /** Called for a malformed placeholder or an unset variable. The placeholder then stays in the text. */
  readonly onError: (reason: string, hint?: string) => void
  /** Called for a `$NAME` in capitals that stays in a document, since it may be a forgotten variable. */
  readonly onWarning: (reason: string) => void
}

/** Returns the names of the environment variables that a text uses. */
export function variablesIn(text: string, fillsAll: boolean): readonly string[] {
  return (text.match(patternOf(fillsAll)) ?? []).flatMap((placeholder) => nameIn(placeholder) ?? [])
}

function patternOf(fillsAll: boolean): RegExp {
  return new RegExp(fillsAll ? `${deckPattern.source}|${shellPattern.source}` : deckPattern, 'g')
}

export class Placeholders {
  /** The values that `fill` has inserted. */
  readonly usedValues = new Set<string>()
  /** The strings that `fill` has changed, after substitution. */
  readonly filledTexts = new Set<string>()
  readonly #environment: Environment
  readonly #pattern: RegExp
  readonly #found: string[] = []

  /** @param fillsAll  whether to fill `$X` and `${X}` as well as decK's placeholders */
  constructor(environment: Environment, fillsAll: boolean) {
    this.#environment = environment
    this.#pattern = patternOf(fillsAll)
  }

  /** Replaces each placeholder with a marker, which `fill` resolves after parsing. */
  mark(text: string): string {
    return text.replace(this.#pattern, (placeholder) => {
      const known = this.#found.indexOf(placeholder)
      const index = known < 0 ? this.#found.push(placeholder) - 1 : known
      return String.fromCodePoint(firstMarkerCodePoint + index).padEnd(placeholder.length, '\ue000')
    })
  }

  /** Replaces the markers with their values. `isFilled` is false if the text stays as it was written. */
  fill(marked: string, options: FillOptions): { text: string; isFilled: boolean } {
    let isFilled = false
    if (this.#found.length === 0) return { text: marked, isFilled }
    const text = marked.replace(markerPattern, (mark, offset: number) => {
      const placeholder = this.#found[(mark.codePointAt(0) as number) - firstMarkerCodePoint]
      if (placeholder === undefined) return mark
      const following = marked.slice(offset + mark.length)
      const isInDocument = options.isDocument && mark !== marked.trim()
      if (isInDocument && this.#isDocumentText(placeholder, following, options)) return placeholder
      isFilled = true
      const name = nameIn(placeholder)
      if (name !== undefined) return this.#valueOf(name, options) ?? placeholder
      const rest = placeholder.endsWith('}}') ? '' : (/^[ -|]*\}\}/.exec(following)?.[0] ?? '')
      // biome-ignore lint/suspicious/noTemplateCurlyInString: this is decK's syntax
      options.onError(`${placeholder}${rest} is not a valid placeholder`, 'write ${{ env "DECK_NAME" }}')
      return placeholder
    })
    if (isFilled) this.filledTexts.add(text)
    return { text, isFilled }
  }

  #isDocumentText(placeholder: string, following: string, { onWarning }: FillOptions): boolean {
    const name = nameIn(placeholder)
    const start = placeholder + following.slice(0, 20)
    if (name === undefined) return !envCallStart.test(start)
    if (schemaKeyword.test(start)) return true
    if (deckPattern.test(placeholder) || this.#read(name) !== undefined) return false
    if (name === name.toUpperCase())
      onWarning(`${placeholder} stays in the document, because ${name} is not set`)
    return true
  }

  #valueOf(name: string, { onError }: FillOptions): string | undefined {
    const value = this.#read(name)
    if (value === undefined) onError(`the environment variable ${name} is not set`)
    else this.usedValues.add(value)
    return value
  }

  /** Ignores inherited members, which `$constructor` would otherwise find. */
  #read(name: string): string | undefined {
    return Object.hasOwn(this.#environment, name) ? this.#environment[name] : undefined
  }
}

/** Returns the variable that a placeholder refers to, or undefined if it is malformed. */
function nameIn(placeholder: string): string | undefined {
  return placeholder[2] === '{' ? deckPattern.exec(placeholder)?.[1] : /\w+/.exec(placeholder)?.[0]
}
