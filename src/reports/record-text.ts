// Limits and escapes the strings of request records.
import { escapeControls } from '../base/text.ts'

/** Limits the strings that clients control, such as method, host and path. */
const textBytesMax = 500

const textBytes = new Uint8Array(textBytesMax)

/**
 * Truncates a string, and escapes its control characters so that it is safe to print in a terminal.
 * Idempotent.
 */
export function recordText(text: string): string {
  const escaped = escapeControls(text.slice(0, textBytesMax))
  return escaped.slice(0, new TextEncoder().encodeInto(escaped, textBytes).read)
}
