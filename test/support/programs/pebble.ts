// Runs pebble, an ACME server for tests (test/clients/programs/pebble), on loopback.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { systemClock } from '../../../src/base/clock.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { makeSelfSigned } from '../../../src/node/host/self-signed.ts'
import { HttpClient } from '../../../src/plugins/kit/http/http-client.ts'
import { inTime, lastLines } from '../wait.ts'

export interface PebbleOptions {
  readonly program: string
  readonly files: PebbleFiles
  /** The port of 127.0.0.1 at which pebble checks the challenges of all names. */
  readonly challengePort: number
  readonly lifeSeconds: number
  /** Requires accounts to have one of these external account bindings. */
  readonly bindings?: readonly (readonly [kid: string, key: string])[]
}

const dayMs = 24 * 60 * 60 * 1000

/** The paths of the certificate with which pebble itself serves, and of its key. */
export interface PebbleFiles {
  readonly certificate: string
  readonly key: string
}

export async function writePebbleFiles(dir: string): Promise<PebbleFiles> {
  const nowMs = systemClock.now()
  const pair = makeSelfSigned({
    validFrom: nowMs - dayMs,
    validTo: nowMs + dayMs,
    serial: systemRandom.hex(16),
  })
  const files = { certificate: join(dir, 'pebble.crt'), key: join(dir, 'pebble.key') }
  await Promise.all([writeFile(files.certificate, pair.certificate), writeFile(files.key, pair.key)])
  return files
}

export class Pebble {
  directory = ''
  readonly #options: PebbleOptions
  #management = ''
  /** Trusts pebble. */
  client!: HttpClient
  #child!: ChildProcess
  #closed: Promise<unknown> | undefined
  #log = ''

  constructor(options: PebbleOptions) {
    this.#options = options
  }

  get orders(): number {
    return this.#log.match(/Added order /g)?.length ?? 0
  }

  async start(): Promise<this> {
    const { program, files, challengePort, lifeSeconds, bindings = [] } = this.#options
    this.client = new HttpClient({
      clock: systemClock,
      authorities: await readFile(files.certificate, 'utf8'),
    })
    const args = [
      String(challengePort),
      files.certificate,
      files.key,
      String(lifeSeconds),
      ...bindings.flat(),
    ]
    // Pebble still rejects a tenth of the nonces, as a client has to cope with that.
    const env = { PEBBLE_VA_NOSLEEP: '1', PEBBLE_AUTHZREUSE: '0', PEBBLE_WFE_NONCEREJECT: '10' }
    const child = spawn(program, args, { env })
    this.#child = child
    this.#closed = once(child, 'close')
    child.stderr.on('data', (chunk) => {
      this.#log += chunk
    })
    const [line] = await inTime(once(createInterface(child.stdout), 'line'), 'the start of pebble', () =>
      lastLines(this.#log),
    )
    ;({ directory: this.directory, management: this.#management } = JSON.parse(line))
    return this
  }

  async stop(): Promise<void> {
    this.client?.close()
    this.#child?.kill()
    await this.#closed
  }

  /**
   * Returns a root of the certificates that it issues: 0 for the default chain, 1 for the alternate chain.
   */
  root(chain: 0 | 1): Promise<string> {
    return this.#manage(`/roots/${chain}`)
  }

  /** Makes pebble recommend the immediate renewal of a certificate, as before a revocation. */
  async recall(certificate: string): Promise<void> {
    const suggestedWindow = { start: '2020-01-01T00:00:00Z', end: '2020-01-02T00:00:00Z' }
    const advice = { Certificate: certificate, ARIResponse: JSON.stringify({ suggestedWindow }) }
    await this.#manage('/set-renewal-info/', JSON.stringify(advice))
  }

  async #manage(path: string, body?: string): Promise<string> {
    const url = new URL(path, this.#management)
    const call = { url, method: body ? 'POST' : 'GET', headers: { 'user-agent': 'test' }, body }
    const result = await this.client.send({ ...call, timeoutMs: 60_000 })
    if (result.status !== 200) throw new Error(`pebble answers ${result.status}: ${result.body}`)
    return result.body.toString()
  }
}
