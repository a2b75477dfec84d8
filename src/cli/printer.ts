// Prints lines with a marker for their severity.
import { styleText } from 'node:util'

/**
 * For each severity: the prefix without a terminal, the sign on a terminal, and the colour. Scripts parse the
 * prefixes.
 */
const markers = {
  info: ['[INFO] ', '', 'blue'],
  ok: ['[OK] ', '', 'green'],
  warn: ['[WARN] ', '! ', 'yellow'],
  error: ['[ERR] ', '× ', 'red'],
} as const

export type Severity = keyof typeof markers

export type Paint = (style: Parameters<typeof styleText>[0], text: string) => string

/** Without colours if `stream` is not a terminal or NO_COLOR is set (https://no-color.org). */
export function paintFor(stream: NodeJS.WritableStream): Paint {
  return (style, text) => styleText(style, text, { stream: stream as NodeJS.WriteStream })
}

export class Printer {
  readonly paint: Paint
  readonly #stream: NodeJS.WritableStream
  readonly #hasSigns: boolean

  /** @param hasSigns  default: on a terminal */
  constructor(stream: NodeJS.WritableStream, hasSigns = isTerminal(stream)) {
    this.#stream = stream
    this.#hasSigns = hasSigns
    this.paint = paintFor(stream)
  }

  /** @param remedies  each on its own line */
  line(severity: Severity, text: string, remedies: readonly string[] = []): void {
    const [prefix, sign, colour] = markers[severity]
    const marker = this.#hasSigns ? sign : prefix
    const indent = ' '.repeat(this.#hasSigns ? 2 : marker.length)
    const lines = [
      `${marker && this.paint(colour, marker.trimEnd())}${marker && ' '}${text}`,
      ...remedies.map((remedy) => indent + remedy),
    ]
    for (const line of lines) this.plain(line)
  }

  /** Prints a progress message. It is omitted on a terminal, where the user only wants the result. */
  step(text: string): void {
    if (!this.#hasSigns) this.line('info', text)
  }

  /** Without a prefix. */
  plain(text: string): void {
    this.#stream.write(`${text}\n`)
  }
}

export function isTerminal(stream: NodeJS.WritableStream): stream is NodeJS.WriteStream {
  return (stream as NodeJS.WriteStream).isTTY === true
}
