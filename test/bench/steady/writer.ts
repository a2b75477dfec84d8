// Writes through the Admin API. The next request must show the effect of each write.
import type { JsonObject } from '../../../src/base/json.ts'
import type { HeaderValues, NodeProcess } from '../../support/node/node-process.ts'
import { publicKey, tokenOf } from '../everyday/callers.ts'
import { UnexpectedResponse } from '../everyday/connection.ts'
import { browsing, exchangeOf, trafficOf } from '../everyday/traffic.ts'
import type { Tally } from './tally.ts'

export class Writer {
  readonly #node: NodeProcess
  readonly #tally: Tally
  #round = 0

  /** @param node  has the routes of the traffics `http`, `plugins` and `jwt` */
  constructor(node: NodeProcess, tally: Tally) {
    this.#node = node
    this.#tally = tally
  }

  /** No step depends on an earlier one, so a failure is counted once. */
  async writeRound(): Promise<void> {
    const round = ++this.#round
    const steps = {
      'a changed route': () => this.#moveRoute(round),
      'a key': () => this.#issueKey(`key-${round}`),
      'a consumer with a token': () => this.#admitCaller(`visitor-${round}`),
    }
    for (const [what, step] of Object.entries(steps))
      await step().catch((error) => this.#tally.fail(what, error))
  }

  async #moveRoute(round: number): Promise<void> {
    await this.#write('PUT', '/services/http/routes/moving', { paths: [`/moving/${round}/`] })
    await this.#expect(200, `/moving/${round}/`)
    await this.#expect(404, `/moving/${round - 1}/`)
  }

  async #issueKey(key: string): Promise<void> {
    const { target } = exchangeOf(trafficOf('plugins'))
    await this.#expect(401, target, { apikey: key })
    await this.#write('POST', '/consumers/anna/key-auth', { key })
    await this.#expect(200, target, { apikey: key })
    await this.#write('DELETE', `/consumers/anna/key-auth/${key}`)
    await this.#expect(401, target, { apikey: key })
  }

  async #admitCaller(name: string): Promise<void> {
    const { target } = exchangeOf(trafficOf('jwt'))
    const headers = { authorization: `Bearer ${tokenOf(name)}` }
    const credential = { key: name, algorithm: 'RS256', rsa_public_key: publicKey }
    await this.#write('POST', '/consumers', { username: name })
    await this.#write('POST', `/consumers/${name}/jwt`, credential)
    await this.#expect(200, target, headers)
    await this.#write('DELETE', `/consumers/${name}`)
    await this.#expect(401, target, headers)
  }

  async #write(method: string, path: string, body?: JsonObject): Promise<void> {
    const { status, text, headers } = await this.#node.askGateway(method, path, body)
    if (status >= 300) throw new UnexpectedResponse(`${method} ${path} got ${status} ${text}`, status)
    this.#tally.writes++
    if (headers.get('x-troop-lagging')) throw new Error(`the node lags behind ${method} ${path}`)
  }

  async #expect(expected: number, path: string, headers: HeaderValues = {}): Promise<void> {
    const { status, text } = await this.#node.call(path, { headers })
    this.#tally.requests++
    if (status !== expected || (status === 200 && text !== String(browsing.responseBody)))
      throw new UnexpectedResponse(`${path} got ${status} ${text.slice(0, 200)}, not ${expected}`, status)
  }
}
