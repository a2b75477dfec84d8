// The values on the right side of a comparison.
import { addressBits, parseExactRange } from '../../base/net/address-bits.ts'
import type { Scanner } from './scanner.ts'
import type { ValueType } from './subjects.ts'

export type LiteralType = ValueType | 'range'

interface Form {
  readonly description: string
  readonly pattern: RegExp
  readonly parse: (written: string) => string | number
}

const forms: Readonly<Record<LiteralType, Form>> = {
  text: {
    description: 'a string in double quotes',
    pattern: /r#".*?"#|"(?:[^"\\]|\\.)*"/sy,
    parse: parseText,
  },
  integer: { description: 'a number', pattern: /-?(?:0x[\da-fA-F]+|\d+)/y, parse: parseInteger },
  address: {
    description: 'an IP address without quotes',
    pattern: /[\da-f:.]+(?![\da-f:./])/iy,
    parse: parseAddress,
  },
  range: {
    description: 'a range such as 10.0.0.0/8 without quotes',
    pattern: /[\da-f:.]+\/\d+/iy,
    parse: parseExactRange,
  },
}

/** @throws {SyntaxError} */
export function readLiteral(scanner: Scanner, type: LiteralType): string | number {
  const { description, pattern, parse } = forms[type]
  return parse(scanner.require(pattern, description))
}

const escapes: Readonly<Record<string, string>> = { '"': '"', '\\': '\\', n: '\n', r: '\r', t: '\t' }

function parseText(written: string): string {
  if (written.startsWith('r#')) return written.slice('r#"'.length, -'"#'.length)
  return written.slice(1, -1).replace(/\\(.)/gsu, (sequence, char: string) => {
    const unescaped = escapes[char]
    if (unescaped !== undefined) return unescaped
    throw new SyntaxError(
      `${sequence} is not a valid escape: write \\${sequence}, or write the whole string as r#"…"#`,
    )
  })
}

/** A leading zero marks an octal number. */
function parseInteger(written: string): number {
  if (written.startsWith('-')) return -parseInteger(written.slice(1))
  return /^0[0-7]+$/.test(written) ? Number.parseInt(written, 8) : Number(written)
}

function parseAddress(written: string): string {
  const bits = addressBits(written)
  if (bits === undefined) throw new SyntaxError(`${written} is not an IP address`)
  return bits
}
