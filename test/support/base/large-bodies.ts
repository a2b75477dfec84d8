// Bodies of about a given size: ordinary ones, and ones that take many times their size to parse.
import protobuf from 'protobufjs'

export interface Body {
  readonly type: string
  readonly bytes: Buffer
}

/** AI plugins accept any JSON object that has this member. */
const prompt = '"messages":[{"role":"user","content":"hello"}]'
const letters = [...'abcdefghijklmnopqrstuvwxyz']
const nameOf = (index: number) => `k${index.toString(36)}`

/** Each of these JSON bodies has a prompt, and its bulk in `items` unless it has many members. */
export const jsonBodies = {
  records: (size) => jsonList(size, (id) => JSON.stringify(recordOf(id))),
  emptyObjects: (size) => jsonList(size, () => '{}'),
  emptyArrays: (size) => jsonList(size, () => '[]'),
  nestedArrays: (size) => json(`{${prompt},"items":${'['.repeat(size / 2)}${']'.repeat(size / 2)}}`),
  shortStrings: (size) => jsonList(size, (index) => `"${nameOf(index)}"`),
  exponents: (size) => jsonList(size, () => '1e20'),
  longNumbers: (size) => jsonList(size, () => '1e100'),
  sparseElements: (size) => jsonList(size, () => '{"34":0}'),
  distinctShapes: (size) =>
    jsonList(size, (index) => `{"${nameOf(index)}":0,${letters.map((name) => `"${name}":0`)}}`),
  manyMembers: (size) => json(`{${prompt},${joined(size, (index) => `"${nameOf(index)}":0`, ',')}}`),
  longName: (size) => json(`{${prompt},"${'a'.repeat(size)}":1}`),
  rawLineBreaks: (size) => json(`{${prompt},"items":"${'\n'.repeat(size)}"}`),
} satisfies Record<string, (size: number) => Body>

export const formBodies = {
  emptyFields: (size) => form('&'.repeat(size)),
  distinctFields: (size) => form(joined(size, (index) => `${nameOf(index)}=1`, '&')),
  plusSigns: (size) => form('+'.repeat(size)),
  controlCharacters: (size) => form('\x01'.repeat(size)),
  nestedBrackets: (size) => form(`a${'[a]'.repeat(size / 3)}=1`),
  emptyParts: (size) => multipart(`${'--b\r\n'.repeat(size / 5)}--b--\r\n`),
  emptyFiles: (size) => multipart(`${joined(size, () => partOf('name="a"; filename="a"'), '')}--b--\r\n`),
  escapedName: (size) => multipart(`${partOf(`name="${'%22'.repeat(size / 3)}"`)}--b--\r\n`),
} satisfies Record<string, (size: number) => Body>

/** Messages of the type `List` in test/support/plugins/records.proto. */
export const protobufMessages = {
  emptyRecords: (size) => Buffer.alloc(size, '\x0a\x00'),
  packedNumbers: (size) => protobufField(2, Buffer.alloc(size, 1)),
  controlCharacters: (size) => protobufField(3, Buffer.alloc(size, 1)),
  recordsInAny: (size) => {
    const [url, value] = [Buffer.from('types/records.List'), Buffer.alloc(size, '\x0a\x00')]
    return protobufField(5, Buffer.concat([protobufField(1, url), protobufField(2, value)]))
  },
} satisfies Record<string, (size: number) => Buffer>

export function recordOf(id: number) {
  const name = `user ${id}`
  return {
    id,
    name,
    email: `user${id}@example.com`,
    active: id % 2 === 0,
    score: id / 8,
    tags: ['new', 'eu'],
  }
}

export function jsonList(size: number, itemOf: (index: number) => string): Body {
  return json(`{${prompt},"items":[${joined(size, itemOf, ',')}]}`)
}

export function protobufField(id: number, content: Uint8Array): Buffer {
  return Buffer.from(
    protobuf.Writer.create()
      .uint32(id * 8 + 2)
      .bytes(content)
      .finish(),
  )
}

function joined(size: number, itemOf: (index: number) => string, separator: string): string {
  const items: string[] = []
  for (let length = 0; length < size; length += (items.at(-1) as string).length + separator.length)
    items.push(itemOf(items.length))
  return items.join(separator)
}

function partOf(parameters: string): string {
  return `--b\r\nContent-Disposition: form-data; ${parameters}\r\n\r\n\r\n`
}

function json(text: string): Body {
  return { type: 'application/json', bytes: Buffer.from(text) }
}

function form(text: string): Body {
  return { type: 'application/x-www-form-urlencoded', bytes: Buffer.from(text) }
}

function multipart(text: string): Body {
  return { type: 'multipart/form-data; boundary=b', bytes: Buffer.from(text) }
}
