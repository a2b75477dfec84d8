// Sends requests over connections that stay open, and so stay with their workers.
import { Agent, get } from 'node:http'
import type { HeaderValues, NodeProcess } from '../../support/node/node-process.ts'

export class ProxyClient {
  readonly #agent = new Agent({ keepAlive: true, scheduling: 'fifo' })

  /** Resolves with the status, or with 0 if the connection fails. */
  statusOf(node: NodeProcess, path: string, headers: HeaderValues): Promise<number> {
    return new Promise((resolve) => {
      get(node.proxy + path, { agent: this.#agent, headers }, (response) => {
        response.resume().on('close', () => resolve(response.statusCode ?? 0))
      }).on('error', () => resolve(0))
    })
  }

  [Symbol.dispose](): void {
    this.#agent.destroy()
  }
}
