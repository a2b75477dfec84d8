// Substitutes placeholders from the environment: `${{ env "DECK_X" }}`, and optionally `$X` and `${X}`.
// Values are inserted after parsing, so their quotes and newlines cannot break the YAML. Until then, each
// placeholder is replaced by a marker of the same length, which keeps the column numbers of errors correct.

export type Environment = Readonly<Record<string, string | undefined>>

const deckPattern = /\$\{\{([^}\n]*)\}\}/
const shellPattern = /\$\{[A-Za-z_]\w*\}|\$[A-Za-z_]\w*/

/**
 * Markers begin with a private-use code point. It takes two UTF-16 units, like the shortest placeholder,
 * `$X`.
 */
const firstMarkerCodePoint = 0x10_0000
const markerPattern = /[\u{100000}-\u{10fffd}]\ue000*/gu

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

  /**
   * Replaces the markers with their values.
   * @param onError  called for a malformed placeholder or an unset variable; the placeholder then stays in
   *   the text
   */
  fill(text: string, onError: (reason: string, hint?: string) => void): string {
    if (this.#found.length === 0) return text
    const filled = text.replace(markerPattern, (mark) => {
      const placeholder = this.#found[(mark.codePointAt(0) as number) - firstMarkerCodePoint]
      if (placeholder === undefined) return mark
      const name = nameIn(placeholder)
      const value = name === undefined ? undefined : this.#environment[name]
      if (name === undefined)
        // biome-ignore lint/suspicious/noTemplateCurlyInString: this is decK's syntax
        onError(`${placeholder} is not a valid placeholder`, 'write ${{ env "DECK_NAME" }}')
      else if (value === undefined) onError(`the environment variable ${name} is not set`)
      else this.usedValues.add(value)
      return value ?? placeholder
    })
    if (filled !== text) this.filledTexts.add(filled)
    return filled
  }
}

/**
 * Returns the variable that a placeholder refers to. Its quotes may be escaped, as in a JSON file. Filters
 * after `|` are ignored: they only tell decK how to put the value into YAML.
 */
function nameIn(placeholder: string): string | undefined {
  const inner = deckPattern.exec(placeholder)?.[1]
  if (inner === undefined) return /\w+/.exec(placeholder)?.[0]
  return /^\s*env\s+\\?["`]([^"`\\]+)\\?["`]\s*(?:\|.*)?$/.exec(inner)?.[1]
}
