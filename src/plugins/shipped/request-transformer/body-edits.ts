// Edits the body of a request. Under a rule that removes, renames or replaces a field, a body that a service
// could read, but the gateway cannot, is rejected.
import { isAscii } from 'node:buffer'
import { decodeBodyOf } from '../../api/internal-request.ts'
import { Refusal } from '../../api/plugin.ts'
import type { PluginRequest } from '../../api/request.ts'
import { deny } from '../../kit/denial.ts'
import { type Edits, hidesValues, isEmpty } from '../../kit/editing/edits.ts'
import { resemblesJsonObject } from '../../kit/editing/json-members.ts'
import { isJsonSequence } from '../../kit/editing/json-type.ts'
import { boundaryOf, Multipart } from '../../kit/editing/multipart.ts'
import { type BodyReader, bodyReader, type NamedValues, readerFor } from '../../kit/editing/named-values.ts'
import { editAllSpellings, isHiddenInForm } from './other-spellings.ts'

export function editBody(request: PluginRequest, edits: Edits): undefined | Promise<undefined> {
  if (isEmpty(edits)) return undefined
  if (hidesValues(edits) && request.incoming.body) return editOrReject(request, edits)
  const read = bodyReader(request)
  return read && editIfReadable(request, read, edits)
}

async function editIfReadable(request: PluginRequest, read: BodyReader, edits: Edits): Promise<undefined> {
  const body = await request.readBody()
  if (body.length === 0 && bodiless.has(request.method)) return
  read(body, (values) => values && applyEdits(request, values, edits))
}

/**
 * Requests with these methods get no body: it has no defined meaning, and some servers reject it (RFC 9110,
 * 9.3).
 */
const bodiless: ReadonlySet<string> = new Set(['GET', 'HEAD', 'DELETE', 'OPTIONS', 'TRACE'])

function applyEdits(request: PluginRequest, values: NamedValues, edits: Edits): void {
  editAllSpellings(values, edits)
  const bytes = values.bytes()
  if (bytes) request.setBody(bytes)
}

const json = 'application/json'
const form = 'application/x-www-form-urlencoded'

/**
 * Services disagree about which of several types counts, and some search the whole header, so any mention of
 * a format counts.
 */
const formats = [
  [json, /[/+](?:x-)?json/i],
  [form, /application\/x-www-form-urlencoded/i],
  ['multipart/form-data', /multipart\/form-data/i],
] as const

/** In these charsets, an ASCII byte always stands for that character, unlike in UTF-7 or UTF-16. */
const asciiCharset = /^(?:utf-?8|(?:us-)?ascii|iso[-_]?8859[-_]?\d+|latin-?\d|(?:windows-|cp)125\d|euc-\w+)$/i
/** In these, the second byte of a character can look like a backslash. */
const doubleByteCharset = /^(?:gb\w+|big5|shift[-_]jis|windows-31j)$/i

async function editOrReject(request: PluginRequest, edits: Edits): Promise<undefined> {
  const type = [...new Set(request.headers.all('content-type'))].join(', ')
  if (type === '') return editUntyped(request, edits)
  const [format, otherFormat] = formats.filter(([, mention]) => mention.test(type)).map(([name]) => name)
  const reject = (status: number, problem: string) =>
    deny(
      request,
      status,
      `The request body ${problem}`,
      `The body ${problem}, so ${rulesOf(edits)} cannot apply`,
    )
  if (/multipart\/(?:mixed|related)/i.test(type) && hasHiddenPart(await request.readBody(), edits))
    throw reject(400, 'has a form field outside a form')
  if (!format) return
  if (otherFormat) throw reject(400, 'has an ambiguous Content-Type')
  // A stream may never end, so it cannot be buffered. Yet Flask and Spring read such types as one object.
  if (isJsonSequence(type)) throw reject(415, 'is a JSON stream')
  if (!(await decodeBodyOf(request))) throw reject(415, 'has an unsupported or invalid Content-Encoding')
  const body = await request.readBody()
  if (body.length === 0 && bodiless.has(request.method)) return
  const isReadable = (charset: string) =>
    asciiCharset.test(charset) || (doubleByteCharset.test(charset) && (format !== json || isAscii(body)))
  if (!charsetsOf(type).every(isReadable)) throw reject(415, 'has an unsupported charset')
  if (format !== json && hasTooManyFields(body, format === form ? '&' : `\n--${boundaryOf(type) ?? ''}`))
    throw reject(413, `has over ${fieldsMax} fields`)
  const read = readerFor(request, format, type)
  read(body, (values) => {
    if (values instanceof Multipart && values.isAmbiguous(body, type)) throw reject(400, 'is malformed')
    if (values) applyEdits(request, values, edits)
    else if (format !== json || resemblesJsonObject(body)) throw reject(400, 'is malformed')
  })
}

/**
 * FastAPI reads a body without a type as JSON, and Rack reads that of a POST as a form. But it may also be
 * any upload, so it is neither rejected nor edited as a form. It gets the type that it has by default (RFC
 * 9110, 8.3), which no service parses.
 */
async function editUntyped(request: PluginRequest, edits: Edits): Promise<undefined> {
  const markAsBytes = () => request.headers.set('Content-Type', 'application/octet-stream')
  const body = await request.readBody().catch((error) => {
    if (!(error instanceof Refusal)) throw error
    markAsBytes()
  })
  if (!body?.length) return
  if (request.method === 'POST' && hasHiddenFormField(request, body, edits)) markAsBytes()
  const read = readerFor(request, json, '')
  read(body, (values) => {
    if (values) applyEdits(request, values, edits)
    else if (resemblesJsonObject(body)) markAsBytes()
  })
}

function hasHiddenFormField(request: PluginRequest, body: Buffer, edits: Edits): boolean {
  if (hasTooManyFields(body, '&')) return true
  const read = readerFor(request, form, '')
  return read(body, (values) => {
    if (values) editAllSpellings(values, { ...edits, add: [], append: [] })
    return values?.bytes() !== undefined
  })
}

/** Rack reads these types as forms, and names a part by its `name` or its `Content-ID`. */
function hasHiddenPart(body: Buffer, edits: Edits): boolean {
  const renamed = edits.rename.map(([name]) => name)
  const heads = body.toString().match(/content-(?:disposition|id):.*?(?:\r\n\r\n|$)/gis) ?? []
  const text = heads.join('').replaceAll('\\', '')
  // The lookahead keeps one name from consuming the next.
  const names = text.matchAll(/(?:\bname=|content-id:)(?=[\s"[\]]*([^\s";,]{0,1024}))/gi)
  return names.some(
    ([, name = ''], index) =>
      index > 2 * fieldsMax || isHiddenInForm(name, edits) || renamed.includes(name.replace(/[[\]].*/, '')),
  )
}

/** Tomcat's limit; Rack, PHP and Django accept fewer. Each name is compared in several spellings. */
const fieldsMax = 10_000

function hasTooManyFields(body: Buffer, separator: string): boolean {
  let fields = 0
  for (let at = body.indexOf(separator); at >= 0 && fields <= fieldsMax; at = body.indexOf(separator, at + 1))
    fields++
  return fields > fieldsMax
}

function charsetsOf(type: string): string[] {
  return Array.from(type.matchAll(/charset[^=;]*=([^;,]*)/gi), ([, value = '']) =>
    value.replace(/["'\s]/g, ''),
  )
}

function rulesOf(edits: Edits): string {
  const actions = (['remove', 'rename', 'replace'] as const).filter((action) => edits[action].length > 0)
  return actions.map((action) => `${action}.body`).join(' and ')
}
