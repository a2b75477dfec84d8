// Requests with a header name such as `a[0]`, or with a control character in a value. nginx serves them, and
// node:http refuses them. So the lines are mended in the bytes, and a new parser reads the request again.
//
// Node's option `httpValidation: 'relaxed'` is no alternative: in 24.21, a NUL in a value makes its parser
// loop forever.
import { codeOf } from '../../base/errors.ts'
import { headerNameOf } from '../http/field-names.ts'
import { encodeControls, isDroppable } from '../http/odd-lines.ts'
import type { ParserError } from './unencoded-target.ts'

/** A whole line with the end of the line before it. A folded line is left for node:http to refuse. */
const fieldLine = /\r\n([^:\r\n]+):[^\0\r\n]*(?=\r\n(?![ \t]))/g

/**
 * Returns the read with its first head mended. Returns undefined if the error has another cause.
 * @param error  its read must begin with the head
 */
export function withMendedHead(error: ParserError): Buffer | undefined {
  if (codeOf(error) !== 'HPE_INVALID_HEADER_TOKEN') return undefined
  const text = error.rawPacket.toString('latin1')
  const head = text.slice(0, text.search(/(?<=[^\r\n]\r\n)\r\n|$/))
  // The lines that frame or address the request stay as they are, so they are refused again.
  const mended = head.replace(fieldLine, (line, name: string) => {
    if (!isDroppable(name) || /^host$/i.test(name)) return line
    return headerNameOf(name).isToken ? encodeControls(line) : ''
  })
  return mended === head ? undefined : Buffer.from(mended + text.slice(head.length), 'latin1')
}
