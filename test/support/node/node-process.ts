// Runs a node as a process, on ports that the system chooses.

import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { stringify } from 'yaml'
import type { JsonObject } from '../../../src/base/json.ts'
import { missingHeapFlags } from '../../../src/node/host/heap-flags.ts'
import { freeAddress } from '../network/free-port.ts'
import { root } from '../sources.ts'
import { inTime, lastLines, runningNodes, until } from '../wait.ts'
import { programOf, troopProgram } from './bundle.ts'
import { NodePauses } from './node-pauses.ts'

/** Connection settings, e.g. a TestDatabase. */
export interface DatastoreAddress {
  readonly host: string
  readonly port: number
  readonly user: string
  readonly password: string
  readonly database: string
}

export interface TestResponse {
  readonly status: number
  readonly headers: Headers
  readonly text: string
  // biome-ignore lint/suspicious/noExplicitAny: a test knows what it asked for
  readonly body: any
}

export interface Launch {
  /** Checkout that contains the program. Default: this one. */
  readonly checkout?: string
  /** File that `node` runs, e.g. a bundle. Default: the program of `checkout`. */
  readonly program?: string
  /** Path of Node. Default: that of the tests. */
  readonly runtime?: string
  /** Command and arguments that execute the program, e.g. `nice`. */
  readonly through?: readonly string[]
  /** Overrides environment variables of the tests. */
  readonly env?: Readonly<Record<string, string>>
}

export type HeaderValues = Readonly<Record<string, string>>

/** Long timeouts, since a busy machine can leave healthy nodes without CPU time for a second. */
export const patientCluster = { ack_timeout: '10s', suspicion_timeout: '3s' }
export const patientPostgres = { connect_timeout: '10s', query_timeout: '10s' }

const anyPort = '127.0.0.1:0'
const endings: ReadonlySet<NodeJS.Signals> = new Set(['SIGTERM', 'SIGQUIT', 'SIGKILL'])
const pauses = new NodePauses(Number(process.env.TEST_PAUSE_MS ?? 0))

export class NodeProcess {
  readonly dir: string
  readonly configPath: string
  /** Process options of the next launch. */
  how: Launch = {}
  readonly #settings: JsonObject
  #child: ChildProcess | undefined
  /** Resolves when the process has ended and its output is read. */
  #closed: Promise<unknown> = Promise.resolve()
  #output = ''
  /** True if the node got a termination signal since its launch. */
  #isEnding = false
  /** Listening addresses that the node has reported, by setting. */
  #listeners: Record<string, string> = {}

  private constructor(dir: string, settings: JsonObject) {
    this.dir = dir
    this.configPath = join(dir, 'troop.yml')
    this.#settings = settings
  }

  /**
   * Starts a node on `datastore`, and resolves when it serves. It has one worker, as each additional worker
   * adds 50% to the startup time. Tests about threads set `workers: 2`.
   */
  static async start(
    datastore: DatastoreAddress,
    settings: JsonObject = {},
    how: Launch = {},
  ): Promise<NodeProcess> {
    const node = await NodeProcess.prepare(datastore, settings, how)
    try {
      await node.launch()
      return node
    } catch (error) {
      await node.remove()
      throw error
    }
  }

  /** Creates a node without launching it. */
  static async prepare(
    datastore: DatastoreAddress,
    settings: JsonObject = {},
    how: Launch = {},
  ): Promise<NodeProcess> {
    const dir = await mkdtemp(join(tmpdir(), 'troop-node-'))
    const { host, port, user, password, database } = datastore
    const { version } = JSON.parse(await readFile(join(how.checkout ?? root, 'package.json'), 'utf8'))
    const node = new NodeProcess(dir, {
      working_dir: join(dir, 'work'),
      workers: 1,
      proxy_listen: anyPort,
      proxy_listen_ssl: anyPort,
      admin_api_listen: anyPort,
      // Version 0.1.0 does not know this setting. All later ones would compete for its default port.
      ...(version !== '0.1.0' && { admin_listen: anyPort }),
      // Tests use SIGTERM to end a node, whatever is open. The oldest releases do not know this setting.
      ...(how.checkout === undefined && { stop_on_sigterm: 'stop' }),
      // Its peers keep connecting to this port after the node has exited.
      cluster_listen: await freeAddress(),
      cluster_listen_rpc: anyPort,
      postgres: { host, port, user, password, database, ...patientPostgres },
      ...settings,
    })
    node.how = how
    await node.configure({})
    return node
  }

  /** Addresses that the node has reported, by setting. */
  get listeners(): Readonly<Record<string, string>> {
    return this.#listeners
  }

  get proxy(): string {
    return `http://${this.#listeners.proxy_listen}`
  }

  /** Port of the TLS proxy listener. */
  get tlsPort(): number {
    return Number(this.#listeners.proxy_listen_ssl?.split(':').at(-1))
  }

  /** HTTPS port of the Admin API. */
  get adminTlsPort(): number {
    return Number(this.#listeners.admin_api_ssl_listen?.split(':').at(-1))
  }

  get admin(): string {
    return `http://${this.#listeners.admin_api_listen}`
  }

  /** Admin API for services and routes. */
  get gatewayAdmin(): string {
    return `http://${this.#listeners.admin_listen}`
  }

  /** HTTPS port of the Admin API for services and routes. */
  get gatewayAdminTlsPort(): number {
    return Number(this.#listeners.admin_ssl_listen?.split(':').at(-1))
  }

  /** Cluster address, `host:port`. */
  get clusterAddress(): string {
    return this.#listeners.cluster_listen as string
  }

  get pid(): number {
    return this.#child?.pid as number
  }

  /** Output since the launch. */
  get output(): string {
    return this.#output
  }

  /** Replaces the configuration file. */
  async configure(settings: JsonObject): Promise<void> {
    await writeFile(this.configPath, stringify({ ...this.#settings, ...settings }))
  }

  /** @param openFilesMax  limit of open files; default: that of the tests */
  async launch(openFilesMax?: number): Promise<void> {
    const { checkout } = this.how
    const program = checkout === undefined ? troopProgram : programOf(checkout)
    // With these flags the node does not have to re-execute itself. Options of the launch could change them.
    const flags = Object.keys(this.how).length === 0 ? missingHeapFlags(process.env) : []
    const args = [...flags, this.how.program ?? program, 'start', '--foreground', '-c', this.configPath]
    const limit = openFilesMax === undefined ? '' : `ulimit -n ${openFilesMax}; `
    // One pipe keeps log lines and messages in order.
    const words = [
      '-c',
      `${limit}exec "$@" 2>&1`,
      'sh',
      ...(this.how.through ?? []),
      this.how.runtime ?? process.execPath,
      ...args,
    ]
    const env = { ...process.env, ...this.how.env }
    const child = spawn('sh', words, { env, stdio: ['ignore', 'pipe', 'inherit'] })
    this.#child = child
    this.#closed = once(child, 'close')
    runningNodes.add(this)
    child.once('exit', () => runningNodes.delete(this))
    this.#output = ''
    this.#isEnding = false
    const started = new Promise<void>((resolve, reject) => {
      child.stdout.setEncoding('utf8').on('data', (chunk: string) => {
        this.#output += chunk
        if (/\[OK\] +Started/.test(this.#output)) resolve()
      })
      child.once('close', (code) => reject(new Error(`the node ended with ${code}:\n${this.#output}`)))
    })
    await inTime(started, `the start of the node with pid ${child.pid}`)
    pauses.add(child)
    for (const [, setting, address] of this.#output.matchAll(
      /(\w+?)\.*((?:(?:\d+\.){3}\d+|\[[\da-f:]+\]):\d+)$/gm,
    )) {
      this.#listeners[setting as string] = address as string
    }
  }

  /**
   * Resumes a paused node, and relaunches a node that has exited or is stopping. For tests that share a node.
   */
  async revive(): Promise<void> {
    if (this.#runs && !this.#isEnding) return this.signal('SIGCONT')
    await this.#kill()
    await this.launch()
  }

  /** Sends a request to the Admin API of Kong 0.8. Objects are sent as JSON. */
  ask(method: string, path: string, body?: JsonObject, headers?: HeaderValues): Promise<TestResponse> {
    pauses.onAdminRequest(this.#child)
    return send(method, `${this.admin}${path}`, body, headers)
  }

  /** Sends a request to the Admin API for services and routes. */
  askGateway(method: string, path: string, body?: JsonObject, headers?: HeaderValues): Promise<TestResponse> {
    pauses.onAdminRequest(this.#child)
    return send(method, `${this.gatewayAdmin}${path}`, body, headers)
  }

  /** Sends a request through the proxy. */
  async call(path: string, init?: RequestInit): Promise<TestResponse> {
    return readResponse(await fetch(`${this.proxy}${path}`, init))
  }

  /** Waits for a log line in the output from character `from` on. */
  async logged(pattern: RegExp, from = 0): Promise<void> {
    const stdout = this.#child?.stdout as NodeJS.ReadableStream
    await until(() => pattern.test(this.#output.slice(from)), {
      claim: `${pattern} in the output of the node with pid ${this.pid}`,
      pause: () => once(stdout, 'data'),
      seen: () => (this.#runs ? 'no such line' : `the node has ended:\n${lastLines(this.#output)}`),
    })
  }

  signal(signal: NodeJS.Signals): void {
    if (endings.has(signal)) this.#isEnding = true
    pauses.onSignal(this.#child, signal)
    this.#child?.kill(signal)
  }

  /** Resolves with the exit code, once the output is complete. */
  async ended(): Promise<number | null> {
    await inTime(this.#closed, `the end of the node with pid ${this.pid}`, () =>
      this.#runs ? 'it runs' : `it has exited, but its output is still open:\n${lastLines(this.#output)}`,
    )
    return this.#child?.exitCode ?? null
  }

  /** Stops the process and removes its directory. */
  async remove(): Promise<void> {
    await this.#kill()
    await rm(this.dir, { recursive: true, force: true })
  }

  async #kill(): Promise<void> {
    this.signal('SIGCONT')
    this.signal('SIGKILL')
    await this.ended()
  }

  get #runs(): boolean {
    return this.#child !== undefined && this.#child.exitCode === null && this.#child.signalCode === null
  }
}

export async function send(
  method: string,
  url: string,
  body?: JsonObject,
  headers: HeaderValues = {},
): Promise<TestResponse> {
  const init = body
    ? { body: JSON.stringify(body), headers: { 'content-type': 'application/json', ...headers } }
    : { headers }
  return readResponse(await fetch(url, { method, ...init }))
}

async function readResponse(response: Response): Promise<TestResponse> {
  const text = await response.text()
  const isJson = response.headers.get('content-type')?.startsWith('application/json')
  return {
    status: response.status,
    headers: response.headers,
    text,
    body: isJson && text !== '' ? JSON.parse(text) : undefined,
  }
}
