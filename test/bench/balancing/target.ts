// The process of a server that fails on demand.
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { join } from 'node:path'
import type { DnsServer } from '../../support/network/dns-server.ts'
import { backlog, type Fault } from './faults.ts'

/** Of records in DNS. Both gateways ask as often. */
export const ttlSeconds = 1

const hosts = ['127.0.0.1', '127.0.0.2'] as const

export class Target {
  readonly #protocol: string
  readonly #names: DnsServer
  #process!: ChildProcess
  #host: string = hosts[0]
  #port = 0
  /** Fill the backlog of a stopped process. */
  #waiting: readonly Socket[] = []

  constructor(protocol: string, names: DnsServer) {
    this.#protocol = protocol
    this.#names = names
  }

  /** By which it calls itself in responses. */
  get address(): string {
    return `${this.#host}:${this.#port}`
  }

  /** By which gateways know it. */
  get name(): string {
    return `${this.#protocol}-${this.#port}.test:${this.#port}`
  }

  async start(): Promise<this> {
    const program = join(import.meta.dirname, 'server.ts')
    this.#process = fork(program, [this.#protocol, this.#host, String(this.#port)])
    const [port] = await once(this.#process, 'message')
    this.#port = port
    const [host = ''] = this.name.split(':')
    this.#names.names.set(host, { addresses: [this.#host], ttlSeconds })
    return this
  }

  stop(): void {
    this.#process.kill('SIGKILL')
  }

  async begin(fault: Fault): Promise<void> {
    if (fault === 'killed') this.stop()
    else if (fault === 'moves') await this.#move(hosts[1])
    else if (fault === 'vanishes') {
      this.#process.kill('SIGSTOP')
      this.#waiting = Array.from({ length: 2 * backlog }, () => connect(this.#port, '127.0.0.1'))
      for (const socket of this.#waiting) socket.on('error', () => {})
    } else this.#process.send({ fault })
  }

  async end(fault: Fault): Promise<void> {
    if (fault === 'killed') await this.start()
    else if (fault === 'moves') await this.#move(hosts[0])
    else if (fault === 'vanishes') {
      for (const socket of this.#waiting) socket.destroy()
      this.#process.kill('SIGCONT')
    } else this.#process.send({ fault: undefined })
  }

  /** As an orchestrator replaces a server: the new one runs before the old one ends. */
  async #move(host: string): Promise<void> {
    const before = this.#process
    this.#host = host
    await this.start()
    before.kill('SIGKILL')
  }
}
