// Requests with a header name such as `a[0]`, or with a control character in a value. nginx serves them, and
// node:http refuses them. So the lines are mended in the bytes, and a new parser reads the request again.
//
// Node's option `httpValidation: 'relaxed'` is no alternative: in 24.21, a NUL in a value makes its parser
// loop forever.
import { codeOf } from '../../base/errors.ts'
import { headerNameOf } from '../http/field-names.ts'
import { encodeControls, isDroppable } from '../http/odd-lines.ts'
import { isUnencodedTarget, type ParserError, withEncodedTarget } from './unencoded-target.ts'

/** A whole line with the end of the line before it. A folded line is left for node:http to refuse. */
const fieldLine = /\r\n([^:\r\n]+):[^\0\r\n]*(?=\r\n(?![ \t]))/g

/**
 * Returns the bytes for a new parser, or undefined if the head cannot be mended. A head is mended once it is
 * complete, so that it is not parsed again for each read.
 * @param first    the parser's first error
 * @param last     its newest error, since a parser that has failed reports each further read as one
 * @param earlier  the head's bytes before that read; undefined if they are unknown
 */
export function mendHead(
  first: Error,
  last: ParserError,
  earlier: Buffer | undefined,
): Buffer | 'incomplete' | undefined {
  const isTarget = isUnencodedTarget(first)
  if (!earlier || (!isTarget && codeOf(first) !== 'HPE_INVALID_HEADER_TOKEN')) return undefined
  const bytes = Buffer.concat([earlier, last.rawPacket])
  if (!/\n\r?\n/.test(bytes.toString('latin1', Math.max(0, earlier.length - 2)))) return 'incomplete'
  return isTarget ? withEncodedTarget(bytes) : withMendedLines(bytes)
}

function withMendedLines(bytes: Buffer): Buffer | undefined {
  const text = bytes.toString('latin1')
  const head = text.slice(0, text.search(/(?<=[^\r\n]\r\n)\r\n|$/))
  // The lines that frame or address the request stay as they are, so they are refused again.
  const mended = head.replace(fieldLine, (line, name: string) => {
    if (!isDroppable(name) || /^host$/i.test(name)) return line
    return headerNameOf(name).isToken ? encodeControls(line) : ''
  })
  return mended === head ? undefined : Buffer.from(mended + text.slice(head.length), 'latin1')
}
