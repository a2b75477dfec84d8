// Lines at the bottom of a terminal that are updated in place. Other output scrolls above them.
import { shownWidth } from './table.ts'

export class LiveLines {
  readonly #terminal: NodeJS.WriteStream
  #shown: readonly string[] = []

  constructor(terminal: NodeJS.WriteStream) {
    this.#terminal = terminal
  }

  /**
   * Replaces the current lines. Those that don't fit on the screen are only counted, as they could not be
   * erased.
   */
  show(lines: readonly string[]): void {
    this.#write([], lines)
  }

  /** Prints a line above the live ones. */
  print(line: string): void {
    this.#write([line], this.#shown)
  }

  #write(above: readonly string[], live: readonly string[]): void {
    const erased = this.#eraseShown()
    this.#shown = this.#fitting(live)
    this.#terminal.write(erased + [...above, ...this.#shown].map((line) => `${line}\n`).join(''))
  }

  /** Moves to the first live line and erases the rest of the screen ("CUU" and "ED" in ECMA-48). */
  #eraseShown(): string {
    const rows = this.#rowsOfAll(this.#shown)
    return rows === 0 ? '' : `\u001b[${rows}A\r\u001b[J`
  }

  #fitting(lines: readonly string[]): readonly string[] {
    // The cursor is on a line of its own.
    const availableRows = (this.#terminal.rows || defaultSize.rows) - 1
    if (this.#rowsOfAll(lines) <= availableRows) return lines
    let kept = lines.length
    while (kept > 0 && this.#rowsOfAll(lines.slice(0, kept)) + 1 > availableRows) kept--
    return [...lines.slice(0, kept), `… and ${lines.length - kept} more`]
  }

  #rowsOfAll(lines: readonly string[]): number {
    return lines.reduce((sum, line) => sum + this.#rowsOf(line), 0)
  }

  /** Longer lines wrap. */
  #rowsOf(line: string): number {
    return Math.max(1, Math.ceil(shownWidth(line) / (this.#terminal.columns || defaultSize.columns)))
  }
}

/** Used if the terminal does not report its size. */
const defaultSize = { rows: 24, columns: 80 }
