// Sends the requests for one pair, and collects the violated properties.
import type { Client, Request } from './client.ts'
import { type Pair, partsOf } from './pairs.ts'
import {
  agreesWithExplain,
  dropsForgeries,
  type Exchange,
  forgedHeaders,
  forgedValue,
  isServed,
  keepsData,
  note,
  staysRejected,
} from './properties.ts'
import { type Caller, limitHeader, type Sample } from './samples.ts'
import { allBytes, jsonResult, longNumber, type Servers } from './servers.ts'

export class PairRunner {
  readonly #pair: Pair
  readonly #samples: readonly Sample[]
  readonly #number: number
  readonly #client: Client
  readonly #servers: Servers
  readonly #faults: string[] = []

  /** @param number  unique in a run. The pair's route is named after it. */
  constructor(pair: Pair, number: number, client: Client, servers: Servers) {
    this.#pair = pair
    this.#samples = partsOf(pair).map(({ sample }) => sample)
    this.#number = number
    this.#client = client
    this.#servers = servers
  }

  async run(): Promise<string[]> {
    // The first request fills the cache, which the second one and the rejected one can then hit.
    await this.#admit('first')
    if (this.#samples.some(({ name }) => name === 'proxy-cache')) await this.#admit('again')
    if (!this.#samples.some(({ needsJson }) => needsJson)) await this.#admit('binary', allBytes)
    const { limits, rejects = {} } = this.#pair.check.sample
    if (limits) await this.#exceed(limits)
    else await this.#reject(this.#requestOf('rejected', rejects, { lacksCredentials: !rejects.person }))
    return [...new Set(this.#faults)]
  }

  /** Returns `served`, or the status of a request that has all that it needs. */
  async tryValid(): Promise<'served' | number> {
    this.#servers.result = jsonResult
    const response = await this.#client.send(this.#requestOf('valid', {}))
    return isServed({ response, arrivals: this.#servers.takeArrivals() }) ? 'served' : response.status
  }

  /** Without this expectation, a sample that rejects everything would pass all properties. */
  async #admit(turn: string, bytes?: Buffer): Promise<void> {
    const request = this.#requestOf(turn, {}, { bytes })
    const exchange = await this.#exchange(request, bytes ?? jsonResult)
    const logins = this.#samples.filter(({ needs }) => needs?.('ann', request.body).headers?.authorization)
    const has = (fact: keyof Sample) => this.#samples.some((sample) => sample[fact])
    // No request can have two `Authorization` headers, or a body that is both gRPC and JSON.
    const isImpossible = logins.length > 1 || (has('transcodes') && has('needsJson'))
    // The caller that was identified last counts, and acl finds no groups for one without a consumer.
    const losesConsumer =
      has('needsConsumer') && this.#samples.some(({ identifies }) => identifies === 'stranger')
    // oas-validation runs after grpc-gateway, and finds no operation for the gRPC call (oas-validation.md).
    const names = this.#samples.flatMap(({ plugins }) => plugins.map(({ name }) => name))
    const isTranscodedFirst = names.includes('oas-validation') && names.includes('grpc-gateway')
    if (isServed(exchange) || isImpossible || losesConsumer || isTranscodedFirst || has('responds')) return
    this.#faults.push(`the valid request "${turn}" got ${exchange.response.status}`)
  }

  async #reject(request: Request): Promise<void> {
    this.#faults.push(...staysRejected(this.#pair, await this.#exchange(request, jsonResult)))
  }

  /** Uses the limit up with a request that the cache lacks, and sends another one. */
  async #exceed(limits: NonNullable<Sample['limits']>): Promise<void> {
    const servers = this.#servers
    const from = `127.1.${this.#number >> 8}.${this.#number & 255}`
    const [arrival, release] = [Promise.withResolvers<true>(), Promise.withResolvers<void>()]
    servers.onServe = (response) => {
      servers.onServe = undefined
      response.setHeader('X-Kong-Limit', 'units=1')
      arrival.resolve(true)
      return limits === 'open' && release.promise
    }
    servers.result = jsonResult
    const spending = this.#client.send(this.#requestOf('limited', { from, prompt: 'spend' }))
    const isSpent = await Promise.race([arrival.promise, spending.then(() => false)])
    if (limits === 'total') await spending
    servers.onServe = undefined
    servers.takeArrivals()
    if (isSpent) await this.#reject(this.#requestOf('limited', { from }))
    release.resolve()
    await spending
    servers.takeArrivals()
  }

  async #exchange(request: Request, result: Buffer): Promise<Exchange> {
    const isExplained = result === jsonResult && !request.certificateOf
    this.#servers.result = result
    const explanation = isExplained ? await this.#client.explain(request) : undefined
    const response = await this.#client.send(request)
    const exchange = { request, response, result, explanation, arrivals: this.#servers.takeArrivals() }
    this.#faults.push(
      ...dropsForgeries(exchange),
      ...keepsData(this.#pair, exchange),
      ...agreesWithExplain(exchange),
    )
    return exchange
  }

  /** @param lacksCredentials  true leaves out what the check needs */
  #requestOf(turn: string, own: Caller, { bytes, lacksCredentials }: RequestOptions = {}): Request {
    const { person = 'ann', prompt = 'hello' } = own
    const body =
      bytes ?? Buffer.from(`{"messages":[{"role":"user","content":"${prompt}"}],"seed":${longNumber}}`)
    const satisfied = this.#samples.slice(lacksCredentials ? 1 : 0)
    const callers = [...satisfied.map(({ needs }) => needs?.(person, body) ?? {}), own]
    const vouched = this.#samples
      .flatMap(({ vouchesFor = [], writes = [] }) => [
        ...vouchesFor,
        ...[...vouchesFor, ...writes].map((name) => name.replaceAll('-', '_')),
      ])
      .map((name) => [name, forgedValue])
    const headers = {
      ...forgedHeaders,
      ...Object.fromEntries(vouched),
      'content-type': bytes ? 'multipart/form-data; boundary=x' : 'application/json',
      [note.name]: note.value,
      [limitHeader]: `${this.#number} ${turn}`,
    }
    return {
      ...Object.assign({}, ...callers),
      path: `/${routeNameOf(this.#number)}/call`,
      headers: Object.assign(headers, ...callers.map((caller) => caller.headers)),
      query: Object.assign({ [note.name]: note.value }, ...callers.map((caller) => caller.query)),
      body,
    }
  }
}

interface RequestOptions {
  /** Replaces the prompt. */
  readonly bytes?: Buffer | undefined
  readonly lacksCredentials?: boolean
}

export function routeNameOf(number: number): string {
  return `pair-${number}`
}
