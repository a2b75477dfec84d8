// Limits and escapes the strings of request records.
import { escapeControls } from '../base/text.ts'

/** Clients choose method, host and path. */
const textBytesMax = 500

const textBytes = new Uint8Array(textBytesMax)

/** Makes a string short, and harmless in a terminal. A second call changes nothing. */
export function recordText(text: string): string {
  const escaped = escapeControls(text.slice(0, textBytesMax))
  return escaped.slice(0, new TextEncoder().encodeInto(escaped, textBytes).read)
}
