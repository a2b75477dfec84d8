// Writes through the Admin API of one node. The next request to each node must show the effect.
import type { JsonObject } from '../../../src/base/json.ts'
import type { HeaderValues, NodeProcess } from '../../support/node/node-process.ts'
import { publicKey, tokenOf } from '../everyday/callers.ts'
import { UnexpectedResponse } from '../everyday/connection.ts'
import { browsing, exchangeOf, trafficOf } from '../everyday/traffic.ts'
import type { Tally } from './tally.ts'

export class Writer {
  readonly #node: NodeProcess
  readonly #nodes: readonly NodeProcess[]
  readonly #tally: Tally
  /** Keeps the entities of this writer apart from those of the others. */
  readonly #name: string
  #round = 0
  /** False if the last write reported a lagging node, which may then serve the previous state. */
  #isConfirmed = true

  /**
   * @param nodes  all nodes of the cluster, which has the routes of the traffic kinds `http`, `plugins` and
   *   `jwt`
   */
  constructor(node: NodeProcess, nodes: readonly NodeProcess[], tally: Tally) {
    this.#node = node
    this.#nodes = nodes
    this.#tally = tally
    this.#name = `writer-${nodes.indexOf(node) + 1}`
  }

  /** No step depends on an earlier one, so a failure is counted once. */
  async writeRound(): Promise<void> {
    const round = ++this.#round
    const steps = {
      'a changed route': () => this.#moveRoute(round),
      'a key': () => this.#issueKey(`${this.#name}-${round}`),
      'a consumer with a token': () => this.#admitCaller(`${this.#name}-${round}`),
    }
    for (const [what, step] of Object.entries(steps))
      await step().catch((error) => this.#tally.fail('change', what, error))
  }

  async #moveRoute(round: number): Promise<void> {
    const pathOf = (round: number) => `/${this.#name}/${round}/`
    await this.#write('PUT', `/services/http/routes/${this.#name}`, { paths: [pathOf(round)] })
    await this.#expect(200, pathOf(round))
    await this.#expect(404, pathOf(round - 1))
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
    this.#isConfirmed = !headers.has('x-troop-lagging')
    if (!this.#isConfirmed) this.#tally.incomplete++
  }

  /** An unreachable node neither prevents the checks of the other nodes, nor stops the step. */
  async #expect(expected: number, path: string, headers: HeaderValues = {}): Promise<void> {
    if (!this.#isConfirmed) return
    const check = async (node: NodeProcess) => {
      const { status, text } = await node.call(path, { headers })
      this.#tally.requests++
      if (status !== expected || (status === 200 && text !== String(browsing.responseBody)))
        throw new UnexpectedResponse(`${path} got ${status} ${text.slice(0, 200)}, not ${expected}`, status)
    }
    const checks = this.#nodes.map((node, i) =>
      check(node).catch((error) => this.#tally.fail('change', `node ${i + 1}`, error)),
    )
    await Promise.all(checks)
  }
}
