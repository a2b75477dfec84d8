// A service that follows the plan (plan.ts) in each request, and records its attempts.
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Plan } from './plan.ts'
import { headersOf, type Reception, readBody, sendBody } from './seeded-body.ts'

export interface Attempt extends Reception {
  readonly hasLength: boolean
}

export class PlannedService {
  readonly #attempts = new Map<string, Promise<Attempt>[]>()
  readonly #server = createServer({ keepAliveTimeout: 0 }, (request, response) =>
    this.#serve(request, response),
  )

  /** Resolves with the port. */
  async start(): Promise<number> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening')
    return (this.#server.address() as AddressInfo).port
  }

  stop(): void {
    this.#server.close().closeAllConnections()
  }

  attemptsOf({ id }: Plan): Promise<Attempt[]> {
    return Promise.all(this.#attempts.get(id) ?? [])
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const plan: Plan = JSON.parse(String(request.headers['x-plan']))
    const earlier = this.#attempts.get(plan.id) ?? []
    const refuses = plan.mishap === 'the service refuses early'
    const drops = plan.mishap === 'the service drops the first attempt' && earlier.length === 0
    const reading = readBody(request, plan.request, refuses || drops ? plan.request.mishapAt : undefined)
    const hasLength = 'content-length' in request.headers
    this.#attempts.set(plan.id, [...earlier, reading.then((reception) => ({ ...reception, hasLength }))])
    const { hasEnded } = await reading
    if (refuses) response.writeHead(413, { connection: 'close', 'content-length': 0 }).end()
    else if (hasEnded) await respond(response, plan)
    else response.destroy()
  }
}

async function respond(response: ServerResponse, { response: body, mishap }: Plan): Promise<void> {
  const aborts = mishap === 'the service aborts its response'
  response.writeHead(200, headersOf(body))
  if (aborts) response.flushHeaders()
  await sendBody(response, body, aborts ? body.mishapAt : body.bytes)
  if (aborts) response.socket?.end()
  else response.end()
}
