// Edits the parts of a multipart/form-data body (RFC 7578), as text with one character per byte.
import type { Editable } from './edits.ts'

interface Part {
  readonly name: string | undefined
  /** Head and content, starting with the line break after the boundary. */
  readonly source: string
}

type NamedContent = [name: string, bytes: string]

export class Multipart implements Editable {
  readonly #boundary: string
  readonly #preamble: string
  #parts: Part[]
  readonly #epilogue: string
  #isChanged = false

  private constructor(boundary: string, preamble: string, parts: Part[], epilogue: string) {
    this.#boundary = boundary
    this.#preamble = preamble
    this.#parts = parts
    this.#epilogue = epilogue
  }

  /** Returns undefined for an invalid body. An empty body has no parts. */
  static parse(body: Buffer, contentType: string): Multipart | undefined {
    const boundary = boundaryOf(contentType)
    if (boundary === undefined) return undefined
    if (body.length === 0) return new Multipart(boundary, '', [], '\r\n')
    // With a leading line break, the first boundary looks like all others.
    const pieces = piecesOf(`\r\n${body.toString('latin1')}`, boundary)
    const last = pieces.findIndex((piece) => piece.startsWith('--'))
    if (last < 1) return undefined
    const parts = pieces.slice(1, last).map((source) => ({ name: nameOf(source), source }))
    const epilogue = pieces.slice(last).join(`\r\n--${boundary}`).slice(2)
    return new Multipart(boundary, (pieces[0] as string).slice(2), parts, epilogue)
  }

  /**
   * True if a server could find other parts or names than `parse` did with these arguments. Some accept a
   * bare line feed or any text around a boundary, and Django reads the preamble and the epilogue as parts.
   */
  isAmbiguous(body: Buffer, contentType: string): boolean {
    const delimiter = `--${this.#boundary}`
    let delimiters = 0
    for (let at = body.indexOf(delimiter); at >= 0; at = body.indexOf(delimiter, at + delimiter.length))
      delimiters++
    return (
      /boundary/i.test(contentType.replace(plainBoundary, '')) ||
      delimiters > this.#parts.length + 1 ||
      /content-/i.test(this.#preamble + this.#epilogue) ||
      !this.#parts.every(({ source }) => hasPlainName(source))
    )
  }

  values(name: string): string[] {
    return this.#parts
      .filter((part) => part.name === name)
      .map(({ source }) => Buffer.from(contentOf(source), 'latin1').toString('utf8'))
  }

  has(name: string): boolean {
    return this.#parts.some((part) => part.name === name)
  }

  set(name: string, value: string): void {
    this.setBytes(name, Buffer.from(value, 'utf8').toString('latin1'))
  }

  setBytes(name: string, bytes: string): void {
    const at = this.#parts.findIndex((part) => part.name === name)
    const rest = this.#parts.filter((part) => part.name !== name)
    this.#parts = rest.toSpliced(at < 0 ? rest.length : at, 0, { name, source: headOf(name) + bytes })
    this.#isChanged = true
  }

  /** Kong 0.8 ignores `append` for multipart bodies. */
  append(): void {}

  remove(name: string): void {
    this.keep((other) => other !== name)
  }

  keep(isKept: (name: string) => boolean): void {
    const kept = this.#parts.filter(({ name }) => name === undefined || isKept(name))
    this.#isChanged ||= kept.length < this.#parts.length
    this.#parts = kept
  }

  rename(name: string, to: string): void {
    if (name === to) return
    this.remove(to)
    this.#parts = this.#parts.map((part) =>
      part.name === name ? { name: to, source: withName(part.source, to) } : part,
    )
    this.#isChanged = true
  }

  /** Undefined if unchanged. */
  bytes(): Buffer | undefined {
    if (!this.#isChanged) return undefined
    const delimiter = `--${this.#boundary}`
    const parts = this.#parts.map(({ source }) => `${delimiter}${source}\r\n`)
    const preamble = this.#preamble === '' ? '' : `${this.#preamble}\r\n`
    return Buffer.from(`${preamble}${parts.join('')}${delimiter}--${this.#epilogue}`, 'latin1')
  }
}

/**
 * Returns the names with their contents as bytes, one character each, or undefined without a boundary. Some
 * servers treat a bare line feed as the end of a line and others as content, so a security plugin gets the
 * parts of both readings. The last boundary may be missing.
 */
export function readParts(body: Buffer, contentType: string): NamedContent[] | undefined {
  const boundary = boundaryOf(contentType)
  if (boundary === undefined) return undefined
  const text = `\r\n${body.toString('latin1')}`
  if (body.length > 0 && !delimiterOf(boundary, '\r?\n').test(text)) return undefined
  // Where both readings find a content at one offset, the strict reading has the longer content, and wins.
  const parts = new Map([...partsByOffset(text, boundary, '\r?\n'), ...partsByOffset(text, boundary, '\r\n')])
  return [...parts].sort(([a], [b]) => a - b).map(([, part]) => part)
}

/** @param lineEnd  a regular expression */
function* partsByOffset(text: string, boundary: string, lineEnd: string): Generator<[number, NamedContent]> {
  const delimiters = [...text.matchAll(delimiterOf(boundary, lineEnd))]
  const emptyLine = new RegExp(lineEnd + lineEnd)
  for (const [index, delimiter] of delimiters.entries()) {
    const start = delimiter.index + delimiter[0].length
    const piece = text.slice(start, delimiters[index + 1]?.index)
    const gap = emptyLine.exec(piece)
    if (!gap) continue
    const name = nameOf(`${piece.slice(0, gap.index).replace(new RegExp(lineEnd, 'g'), '\r\n')}\r\n\r\n`)
    const headLength = gap.index + gap[0].length
    if (name !== undefined) yield [start + headLength, [name, piece.slice(headLength)]]
  }
}

function delimiterOf(boundary: string, lineEnd: string): RegExp {
  const literal = boundary.replace(/\W/g, '\\$&')
  return new RegExp(`${lineEnd}--${literal}(?:--|(?=[ \\t]*${lineEnd}))`, 'g')
}

export function boundaryOf(contentType: string): string | undefined {
  const [, quoted, plain] = /;\s*boundary=(?:"([^"]+)"|([^;\s"]+))/i.exec(contentType) ?? []
  return quoted ?? plain
}

/** Splits at boundaries. A line that only starts like one is content. */
function piecesOf(text: string, boundary: string): string[] {
  const delimiter = `\r\n--${boundary}`
  const pieces: string[] = []
  for (const piece of text.split(delimiter)) {
    if (pieces.length === 0 || /^(?:--|[ \t]*\r\n)/.test(piece)) pieces.push(piece)
    else pieces.push(`${pieces.pop()}${delimiter}${piece}`)
  }
  return pieces
}

/** Header parameter. Quoted values can contain text that looks like one (RFC 2183, 2). */
const parameter = /;\s*([^\s=;"]+)=(?:"([^"\\]*(?:\\.[^"\\]*)*)"|([^;\s"]+))/g

/** RFC 7578, 4.2: each part has `Content-Disposition: form-data; name="…"`, parameters in any order. */
function nameOf(source: string): string | undefined {
  const head = source.slice(0, source.indexOf('\r\n\r\n'))
  const line = head.split('\r\n').find((field) => /^content-disposition:/i.test(field)) ?? ''
  const found = line.matchAll(parameter).find(([, attribute]) => attribute?.toLowerCase() === 'name')
  const [, , quoted, plain] = found ?? []
  const name = quoted?.replaceAll(/\\(["\\])/g, '$1') ?? plain
  return name === undefined ? undefined : unescaped(Buffer.from(name, 'latin1').toString('utf8'))
}

/** Some parsers end the value at a comma or a semicolon even in quotes, or trim it. */
const plainBoundary = /;\s*boundary=(?:"[^;,"\\]*[^\s;,"\\]"|[^\s;,"\\]+)\s*(?=;|$)/i

/** Parsers differ in how they treat other escapes, single quotes, and encoded words (RFC 2047). */
const plainName = /;\s*name=(?:"(?![^"]*=\?)(?:[^"\\]|\\["\\])*"|[^\s;,"'\\=]+)\s*(?:;|$)/i

/** Far more than clients send. It bounds the work of the patterns. */
const headLengthMax = 16 * 1024

/** True if a part's head has regular lines, and gives the name once, in a form that all parsers agree on. */
function hasPlainName(source: string): boolean {
  const end = source.indexOf('\r\n\r\n')
  if (end < 0 || end > headLengthMax) return false
  const lines = source.slice(0, end).split('\r\n').slice(1)
  const [disposition = '', ...others] = lines.filter((line) => /content-disposition/i.test(line))
  return (
    lines.every((line) => /^[\w-]+:.*$/.test(line)) &&
    others.length === 0 &&
    disposition.match(/[;:,]\s*name\s*[*=]/gi)?.length === 1 &&
    plainName.test(disposition) &&
    nameOf(source) !== undefined
  )
}

/** Returns the bytes after the head. */
function contentOf(source: string): string {
  const end = source.indexOf('\r\n\r\n')
  return end < 0 ? '' : source.slice(end + 4)
}

/** Escapes of browsers (https://html.spec.whatwg.org/#multipart-form-data). */
const escapes = { '"': '%22', '\r': '%0D', '\n': '%0A' } as const

function unescaped(name: string): string {
  return name.replaceAll(/%(22|0D|0A)/gi, (hex) => decodeURIComponent(hex))
}

function headOf(name: string): string {
  const text = `\r\nContent-Disposition: form-data; name="${escaped(name)}"\r\n\r\n`
  return Buffer.from(text, 'utf8').toString('latin1')
}

/** Keeps file name, type and content. */
function withName(source: string, name: string): string {
  const bytes = Buffer.from(escaped(name), 'utf8').toString('latin1')
  return source.replace(/^content-disposition:.*$/im, (line) =>
    line.replace(parameter, (found, attribute: string) =>
      attribute.toLowerCase() === 'name' ? `; name="${bytes}"` : found,
    ),
  )
}

function escaped(name: string): string {
  return name.replaceAll(/["\r\n]/g, (char) => escapes[char as keyof typeof escapes])
}
