// Finds stored configurations that do not compile, such as an OpenAPI document that was written with SQL.
// Compiling can take seconds, so it runs in the background, for one configuration at a time.
import { systemClock } from '../../base/clock.ts'
import { type JsonObject, textLengthOf } from '../../base/json.ts'
import { jsonDigest } from '../../base/json-digest.ts'
import { needsScan, type ParseMemory, ParseRejected } from '../../base/parsing/parse-memory.ts'
import type { ShippedPlugin } from '../../plugins/api/shipped.ts'
import { completeConfig } from '../../proxy/pipeline/stored-config.ts'

/** The wait until a row is checked again after memory has run out. */
const retryMs = 60_000

export class CompileErrors {
  /**
   * The error messages by configuration digest. The value is undefined if a configuration compiles or is
   * still queued.
   */
  readonly #reasons = new Map<string, string | undefined>()
  readonly #memory: ParseMemory
  #queue: Promise<unknown> = Promise.resolve()

  constructor(memory?: ParseMemory) {
    this.#memory = memory
  }

  /** @param onFound  called if this call returns nothing, but a later one may return an error */
  find(plugin: ShippedPlugin, stored: JsonObject, onFound: () => void): string | undefined {
    const compile = plugin.schema?.compile
    if (!compile) return undefined
    const digest = jsonDigest([plugin.name, stored])
    if (this.#reasons.has(digest)) return this.#reasons.get(digest)
    const memory = needsScan(this.#memory, { length: textLengthOf(stored) }) ? this.#memory : undefined
    this.#reasons.set(digest, undefined)
    this.#queue = this.#queue
      // This timer lets a stopped node exit, however long the queue is.
      .then(() => new Promise<void>((resolve) => systemClock.after(0, resolve)))
      .then(() => compile(completeConfig(plugin, stored), memory))
      .then((findings) => {
        const error = findings.find(({ isError }) => isError)
        if (!error) return
        this.#reasons.set(digest, `${error.field}: ${withoutQuotations(error.message)}`)
        onFound()
      })
      .catch((error) => {
        this.#reasons.delete(digest)
        if (error instanceof ParseRejected && error.isTemporary) systemClock.after(retryMs, onFound)
      })
    return undefined
  }
}

/** Read-only tokens can see problems, but not the references, patterns and YAML that errors quote. */
function withoutQuotations(message: string): string {
  return message.replace(/(?<=\$ref |: )["`].*["`]/s, '"…"')
}
