// Decodes files and request bodies. This is apart from text.ts so that workers need not load the package.
import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js'

/**
 * Returns a decoder for UTF-8, or for UTF-16 with a byte order mark as saved by Windows.
 * @param head  at least the first two bytes of the text
 */
export function decoderFor(
  head: Uint8Array,
  options?: { readonly fatal: boolean },
): InstanceType<typeof TextDecoder> {
  return new TextDecoder(getBOMEncoding(head) ?? 'utf-8', options)
}

/** Returns undefined if the bytes are not valid text. */
export function decodeText(bytes: Uint8Array): string | undefined {
  try {
    return decoderFor(bytes, { fatal: true }).decode(bytes)
  } catch {
    return undefined
  }
}
