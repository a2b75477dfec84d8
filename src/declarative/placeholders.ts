// Values from the environment: `${{ env "DECK_X" }}`, and `$X` and `${X}` if they are asked for. They are filled in after
// the YAML is read, so that quotes and line ends in a value do no harm. Until then a mark of the same length stands there.

export type Environment = Readonly<Record<string, string | undefined>>

const ofDeck = /\$\{\{([^}\n]*)\}\}/
const ofShell = /\$\{[A-Za-z_]\w*\}|\$[A-Za-z_]\w*/

/** For private use, and as long as the shortest placeholder, `$X`. */
const firstMark = 0x10_0000
const marks = /[\u{100000}-\u{10fffd}]\ue000*/gu

/** Variables that a text needs. */
export function variablesIn(text: string, fillsAll: boolean): readonly string[] {
  return (text.match(patternOf(fillsAll)) ?? []).flatMap((placeholder) => nameIn(placeholder) ?? [])
}

function patternOf(fillsAll: boolean): RegExp {
  return new RegExp(fillsAll ? `${ofDeck.source}|${ofShell.source}` : ofDeck, 'g')
}

export class Placeholders {
  readonly #environment: Environment
  readonly #pattern: RegExp
  readonly #found: string[] = []

  /** @param fillsAll  `$X` and `${X}` too */
  constructor(environment: Environment, fillsAll: boolean) {
    this.#environment = environment
    this.#pattern = patternOf(fillsAll)
  }

  /** Puts marks in place of placeholders. */
  mark(text: string): string {
    return text.replace(this.#pattern, (placeholder) => {
      const known = this.#found.indexOf(placeholder)
      const index = known < 0 ? this.#found.push(placeholder) - 1 : known
      return String.fromCodePoint(firstMark + index).padEnd(placeholder.length, '\ue000')
    })
  }

  /** @param refuse  is told what is wrong with a placeholder, which then stays */
  fill(text: string, refuse: (reason: string, hint?: string) => void): string {
    if (this.#found.length === 0) return text
    return text.replace(marks, (mark) => {
      const placeholder = this.#found[(mark.codePointAt(0) as number) - firstMark]
      if (placeholder === undefined) return mark
      const name = nameIn(placeholder)
      const value = name === undefined ? undefined : this.#environment[name]
      // biome-ignore lint/suspicious/noTemplateCurlyInString: this is decK's syntax
      if (name === undefined) refuse(`${placeholder} is no placeholder`, 'write ${{ env "DECK_NAME" }}')
      else if (value === undefined) refuse(`the environment variable ${name} is not set`)
      return value ?? placeholder
    })
  }
}

/** Quotes are escaped in JSON. What follows a `|` tells decK how to put a value into YAML. */
function nameIn(placeholder: string): string | undefined {
  const inner = ofDeck.exec(placeholder)?.[1]
  if (inner === undefined) return /\w+/.exec(placeholder)?.[0]
  return /^\s*env\s+\\?["`]([^"`\\]+)\\?["`]\s*(?:\|.*)?$/.exec(inner)?.[1]
}
