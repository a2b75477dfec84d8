// Runs Zipkin's server on loopback, with its storage in memory.
import { until } from '../wait.ts'
import { ServerProcess } from './server-process.ts'

export interface StoredSpan {
  readonly id: string
  /** Zipkin stores names in lower case. */
  readonly name: string
  readonly debug?: boolean
  readonly remoteEndpoint?: object
  readonly tags: Readonly<Record<string, string>>
}

export class Zipkin {
  readonly port: number
  readonly #server: ServerProcess

  private constructor(server: ServerProcess) {
    this.#server = server
    this.port = server.port
  }

  /** @param folder  where Java puts its temporary files */
  static async start(java: string, jar: string, folder: string): Promise<Zipkin> {
    // The optimizing compiler would only slow the start.
    const options = ['-XX:TieredStopAtLevel=1', '-XX:-UsePerfData', `-Djava.io.tmpdir=${folder}`]
    const listener = (port: number) =>
      ['ip=127.0.0.1', `port=${port}`, 'protocols[0]=http'].map((setting) => `--armeria.ports[0].${setting}`)
    return new Zipkin(await ServerProcess.start(java, (port) => [...options, '-jar', jar, ...listener(port)]))
  }

  stop(): Promise<void> {
    return this.#server.stop()
  }

  /** Resolves with the spans of a trace in the order of their names, once there are `count` of them. */
  async waitFor(traceId: string, count: number): Promise<StoredSpan[]> {
    await until(async () => (await this.#spansOf(traceId)).length >= count)
    return (await this.#spansOf(traceId)).sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  async #spansOf(traceId: string): Promise<StoredSpan[]> {
    const response = await fetch(`http://127.0.0.1:${this.port}/api/v2/trace/${traceId}`)
    const text = await response.text()
    return response.status === 404 ? [] : JSON.parse(text)
  }
}
