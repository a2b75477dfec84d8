// Converts YAML to JSON in a thread of its own, because the library takes a second for 512 KiB and cannot be
// interrupted.
import { parentPort, workerData } from 'node:worker_threads'
import { loadYaml } from '../../../base/packages.ts'

export type YamlResult = { readonly json: string } | { readonly error: string }

/** The library needs about 300 bytes for each token. Public documents of 512 KiB have up to 110,000. */
const tokensMax = 200_000
/** Aliases can multiply a document. This is the size limit for JSON. */
const expandedLengthMax = 2 * 2 ** 20

parentPort?.postMessage(convert(workerData.replace(/\r\n?/g, '\n')))

function convert(text: string): YamlResult {
  const { Lexer, LineCounter, parseAllDocuments } = loadYaml()
  if (Iterator.from(new Lexer().lex(text)).some((_, index) => index === tokensMax))
    return { error: 'the YAML has too many values; convert it to JSON' }
  const lineCounter = new LineCounter()
  const documents = parseAllDocuments(text, {
    merge: true,
    prettyErrors: false,
    logLevel: 'error',
    lineCounter,
  })
  const [error] = documents.flatMap(({ errors }) => errors)
  if (error) {
    const { line, col } = lineCounter.linePos(error.pos[0])
    return { error: `invalid YAML at line ${line} column ${col}: ${error.message}` }
  }
  try {
    // A final `---` starts an empty document.
    const [value = null, ...others] = documents.flatMap((one) => one.toJS({ maxAliasCount: 10_000 }) ?? [])
    if (others.length > 0)
      return { error: 'the YAML has several documents or is a list; expected one OpenAPI document' }
    return { json: stringify(value) }
  } catch (error) {
    return { error: `the YAML cannot be converted to JSON: ${(error as Error).message.split('\n')[0]}` }
  }
}

function stringify(document: unknown): string {
  let length = 0
  return JSON.stringify(document, (name, value) => {
    length += name.length + (typeof value === 'string' ? value.length : 1)
    if (length > expandedLengthMax) throw new RangeError('its aliases expand to more than 2 MiB')
    // JSON has no infinity, and `maximum: .inf` would become null.
    return Math.abs(typeof value === 'number' ? value : 0) === Infinity
      ? Math.sign(value) * Number.MAX_VALUE
      : value
  })
}
