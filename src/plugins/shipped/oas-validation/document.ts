// Reads the text of an OpenAPI document, as JSON or YAML.
import { Worker } from 'node:worker_threads'
import { decodeParameter } from '../../../base/http/query.ts'
import { isObject, type JsonObject } from '../../../base/json.ts'
import { type ParseMemory, reserveBytes } from '../../../base/parsing/parse-memory.ts'
import { checkEncoding, parseJsonDocument, unusableDocument } from '../../kit/validation/compilation.ts'
import type { YamlResult } from './yaml-thread.ts'

const yamlBytesMax = 512 * 1024

/** The peak memory of a thread that converts YAML. */
const yamlCost = { threadBytes: 12 * 2 ** 20, bytesPerCharacter: 70 }

/** Resolves when the last conversion ends. Only one runs at a time, which bounds their memory. */
const conversions = { last: Promise.resolve<unknown>(undefined) }

/** @throws {UnsupportedSchema}, {ParseRejected} */
export async function readDocument(
  source: string,
  mayBeEncoded: boolean,
  memory: ParseMemory,
): Promise<JsonObject> {
  const isEncoded = !/["\r\n]/.test(source.trim()) && /%[\da-f]{2}/i.test(source)
  if (isEncoded && !mayBeEncoded)
    throw unusableDocument('the text is URL-encoded; set api_spec_encoded to true')
  // `encodeURI` leaves `+` as it is, while a form encodes spaces with it.
  const text = isEncoded
    ? decodeParameter(source.includes('%20') ? source.replaceAll('+', '%2B') : source)
    : source
  checkEncoding(text)
  // YAML in flow style starts with a brace too, but its first key has no double quotes.
  const json = /^\s*\{(?!\s*['\w])/.test(text) ? text : await convertYaml(text, memory)
  const document = parseJsonDocument(json, memory)
  if (!isObject(document))
    throw unusableDocument('expected the text of an OpenAPI document, not its file name or URL')
  if (document.swagger !== undefined)
    throw unusableDocument(
      'Swagger 2.0 is not supported; convert it to OpenAPI 3, such as with swagger2openapi',
    )
  if (!/^3(?:\.[01](?:\..*)?)?$/.test(JSON.stringify(document.openapi ?? '').replaceAll('"', '')))
    throw unusableDocument('the member "openapi" must be 3.0.x or 3.1.x')
  return document
}

function convertYaml(text: string, memory: ParseMemory): Promise<string> {
  if (Buffer.byteLength(text) > yamlBytesMax)
    throw unusableDocument('the YAML is larger than 512 KiB; convert it to JSON, which can have 2 MiB')
  const conversion = conversions.last.then(async () => {
    using _reservation = reserveBytes(memory, yamlCost.threadBytes + text.length * yamlCost.bytesPerCharacter)
    const result = await runThread(text)
    if ('error' in result) throw unusableDocument(result.error)
    return result.json
  })
  conversions.last = conversion.then(ignore, ignore)
  return conversion
}

/** Resolves once the thread has exited and freed its memory. */
function runThread(text: string): Promise<YamlResult> {
  const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
  const thread = new Worker(new URL(`./yaml-thread.${extension}`, import.meta.url), {
    workerData: text,
    name: 'troop yaml',
    execArgv: [],
    resourceLimits: { maxYoungGenerationSizeMb: 4, maxOldGenerationSizeMb: 128 },
  })
  return new Promise((resolve, reject) => {
    let result: YamlResult | undefined
    thread.on('message', (message) => (result = message)).on('error', reject)
    thread.on('exit', () => (result ? resolve(result) : reject(new Error('the YAML thread ended early'))))
  })
}

function ignore(): void {}
