// Repairs requests with a header name such as `a[0]`, or with a control character in a value. nginx serves
// them, and node:http rejects them. So the lines are fixed in the raw bytes, and a new parser reads the
// request again.
//
// Node's option `httpValidation: 'relaxed'` is not an alternative: in 24.21, a NUL in a value makes its
// parser loop forever.
import { codeOf } from '../../base/errors.ts'
import { headerNameOf } from '../http/field-names.ts'
import { encodeControls, isDroppable } from '../http/malformed-header-lines.ts'
import { isUnencodedTarget, type ParserError, withEncodedTarget } from './unencoded-target.ts'

/** A complete header line, including the preceding CRLF. A folded line is left for node:http to reject. */
const fieldLine = /\r\n([^:\r\n]+):[^\0\r\n]*(?=\r\n(?![ \t]))/g

/**
 * Returns the bytes for a new parser, or undefined if the head cannot be repaired. A head is repaired only
 * once it is complete, so that it is not parsed again for each read.
 * @param first    the parser's first error
 * @param last     its newest error, since a parser that has failed reports each further read as an error
 * @param earlier  the head's bytes before that read; undefined if they are unknown
 */
export function repairHead(
  first: Error,
  last: ParserError,
  earlier: Buffer | undefined,
): Buffer | 'incomplete' | undefined {
  const isTargetError = isUnencodedTarget(first)
  if (!earlier || (!isTargetError && codeOf(first) !== 'HPE_INVALID_HEADER_TOKEN')) return undefined
  const bytes = Buffer.concat([earlier, last.rawPacket])
  if (!/\n\r?\n/.test(bytes.toString('latin1', Math.max(0, earlier.length - 2)))) return 'incomplete'
  return isTargetError ? withEncodedTarget(bytes) : withRepairedLines(bytes)
}

function withRepairedLines(bytes: Buffer): Buffer | undefined {
  const text = bytes.toString('latin1')
  const head = text.slice(0, text.search(/(?<=[^\r\n]\r\n)\r\n|$/))
  // Framing headers and `Host` stay unchanged, so the new parser rejects them again.
  const repaired = head.replace(fieldLine, (line, name: string) => {
    if (!isDroppable(name) || /^host$/i.test(name)) return line
    return headerNameOf(name).isToken ? encodeControls(line) : ''
  })
  return repaired === head ? undefined : Buffer.from(repaired + text.slice(head.length), 'latin1')
}
