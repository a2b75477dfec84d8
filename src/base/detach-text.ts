/**
 * Copies the text into one piece of its own. A slice would keep the whole request head in memory, and V8 is
 * slow to compare slices and to write joined texts.
 */
export function detachText(text: string): string {
  return Buffer.from(text, 'utf16le').toString('utf16le')
}
