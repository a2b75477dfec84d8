// Finds stored configurations that do not compile, such as an OpenAPI document that was written with SQL.
// Compiling can take seconds, so it runs in the background, for one configuration at a time.
import { hash } from 'node:crypto'
import { systemClock } from '../../base/clock.ts'
import type { JsonObject } from '../../base/json.ts'
import { needsScan, type ParseMemory } from '../../base/parsing/parse-memory.ts'
import type { ShippedPlugin } from '../../plugins/api/shipped.ts'
import { completeConfig } from '../../proxy/pipeline/stored-config.ts'

export class CompileErrors {
  /**
   * The error messages by configuration digest. The value is undefined if a configuration compiles or is
   * still queued.
   */
  readonly #reasons = new Map<string, string | undefined>()
  readonly #memory: ParseMemory
  #queue: Promise<unknown> = Promise.resolve()

  /** @param memory  if it runs out, the next check of the row compiles again */
  constructor(memory?: ParseMemory) {
    this.#memory = memory
  }

  /** @param onFound  called if this call returns nothing, but a later one will return an error */
  find(plugin: ShippedPlugin, stored: JsonObject, onFound: () => void): string | undefined {
    const compile = plugin.schema?.compile
    if (!compile) return undefined
    const text = plugin.name + JSON.stringify(stored)
    const digest = hash('sha256', text, 'base64')
    if (this.#reasons.has(digest)) return this.#reasons.get(digest)
    const memory = needsScan(this.#memory, text) ? this.#memory : undefined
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
      .catch(() => this.#reasons.delete(digest))
    return undefined
  }
}

/** Read-only tokens can see problems, but not the references, patterns and YAML that errors quote. */
function withoutQuotations(message: string): string {
  return message.replace(/(?<=\$ref |: )["`].*["`]/s, '"…"')
}
