// Turns the output of a plugin server into lines that are worth logging.
import type { Readable } from 'node:stream'
import { stripVTControlCharacters } from 'node:util'

/** A line without a newline must not fill the memory. */
const lineLengthMax = 8192

const routineLines = [
  /^\s*$/,
  // Servers log this for each health probe.
  /no plugin instance #-1/,
  // An unpatched JavaScript server rejects the errors of PDK calls, as msgpack-wire.ts intends.
  /method step_error not implemented/,
  // A server in Go reports each connection that ends.
  /^[\d/]+ [\d:]+ (EOF|\w+ unix .* closed network connection)$/,
  // The server for JavaScript draws the time and the level of a message first, and then overwrites them.
  /^[\d-]+T[\d:.]+Z (\[[A-Z]+\] ?)?$/,
]

export function readServerLines(stream: Readable, onLine: (line: string) => void): void {
  function report(raw: string): void {
    const line = stripVTControlCharacters(raw)
    if (!routineLines.some((pattern) => pattern.test(line))) onLine(line)
  }

  let partialLine = ''
  stream.on('end', () => report(partialLine))
  stream.on('data', (chunk: string) => {
    const lines = (partialLine + chunk).split('\n').map((line) => line.slice(0, lineLengthMax))
    partialLine = lines.pop() ?? ''
    lines.forEach(report)
  })
}
