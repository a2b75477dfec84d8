// Runs Keycloak on loopback, with its data in memory. A start rewrites its own folder, unless .ci/release has
// built that for the same database, so a temporary copy runs.
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cp, mkdtemp, realpath, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Json } from '../../../src/base/json.ts'
import { freePort } from '../network/free-port.ts'
import { lastLines, until } from '../wait.ts'

/**
 * Most of Keycloak's code runs once, so neither the optimizing compiler nor the verifier of classes pays off.
 */
const javaOptions = [
  '-Xms256m',
  '-Xmx512m',
  '-XX:+UseSerialGC',
  '-XX:TieredStopAtLevel=1',
  '-XX:-UsePerfData',
  '-XX:+UnlockDiagnosticVMOptions',
  '-XX:-BytecodeVerificationRemote',
]
const admin = { client_id: 'tests', client_secret: 'the-secret-of-the-tests' }

export class Keycloak {
  readonly port: number
  readonly #dir: string
  readonly #child: ChildProcessWithoutNullStreams
  readonly #closed: Promise<unknown>
  #output = ''

  private constructor(dir: string, port: number, child: ChildProcessWithoutNullStreams) {
    this.port = port
    this.#dir = dir
    this.#child = child
    this.#closed = once(child, 'close')
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', (text) => {
        this.#output += text
      })
    }
  }

  /**
   * Resolves before Keycloak serves, so that the caller can stop a start that takes too long.
   * @param program  the path of `kc.sh`, see program.ts
   */
  static async launch(program: string): Promise<Keycloak> {
    const dir = await mkdtemp(join(tmpdir(), 'troop-keycloak-'))
    await cp(join(await realpath(program), '../..'), dir, { recursive: true })
    const port = await freePort()
    const args = [
      // The development mode would ignore an earlier build, and read its templates again for each page.
      'start',
      '--db=dev-mem',
      '--cache=local',
      '--hostname-strict=false',
      '--http-enabled=true',
      '--http-host=127.0.0.1',
      `--http-port=${port}`,
      '--http-management-host=127.0.0.1',
      `--http-management-port=${await freePort()}`,
    ]
    const env = {
      ...process.env,
      JAVA_OPTS: [...javaOptions, `-Djava.io.tmpdir=${dir}`].join(' '),
      KC_BOOTSTRAP_ADMIN_CLIENT_ID: admin.client_id,
      KC_BOOTSTRAP_ADMIN_CLIENT_SECRET: admin.client_secret,
    }
    return new Keycloak(dir, port, spawn(join(dir, 'bin/kc.sh'), args, { cwd: dir, env }))
  }

  get url(): string {
    return `http://127.0.0.1:${this.port}`
  }

  /** Resolves when Keycloak serves. */
  async started(): Promise<void> {
    const hasEnded = () => this.#child.exitCode !== null || this.#child.signalCode !== null
    await until(() => this.#isStarted || hasEnded(), { seen: () => lastLines(this.#output) })
    if (!this.#isStarted) throw new Error(`Keycloak did not start:\n${this.#output}`)
  }

  /**
   * Calls the Admin REST API, and resolves with the body, or else with the id of the created object.
   * @param path  below `/admin/realms`
   */
  // biome-ignore lint/suspicious/noExplicitAny: a test knows what it asked for
  async ask(method: string, path: string, body?: Json): Promise<any> {
    // An admin's token lasts for a minute, and has no rights in realms that are newer than the token.
    const { access_token } = await grant(`${this.url}/realms/master`, {
      grant_type: 'client_credentials',
      ...admin,
    })
    const response = await fetch(`${this.url}/admin/realms${path}`, {
      method,
      headers: { authorization: `Bearer ${access_token}`, 'content-type': 'application/json' },
      ...(body !== undefined && { body: JSON.stringify(body) }),
    })
    const text = await response.text()
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`)
    return text === '' ? response.headers.get('location')?.split('/').at(-1) : JSON.parse(text)
  }

  async stop(): Promise<void> {
    // Java is a child of the script, which passes only SIGTERM on.
    this.#child.kill('SIGTERM')
    await this.#closed
    await rm(this.#dir, { recursive: true, force: true })
  }

  get #isStarted(): boolean {
    return this.#output.includes('Listening on')
  }
}

export type Tokens = Readonly<Record<'access_token' | 'id_token' | 'refresh_token', string>>

/** Calls the token endpoint of a realm. */
export async function grant(issuer: string, parameters: Record<string, string>): Promise<Tokens> {
  const body = new URLSearchParams(parameters)
  const response = await fetch(`${issuer}/protocol/openid-connect/token`, { method: 'POST', body })
  if (!response.ok) throw new Error(`${parameters.grant_type}: ${response.status} ${await response.text()}`)
  return (await response.json()) as Tokens
}
