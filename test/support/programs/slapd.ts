// Runs Debian's OpenLDAP server with its own directory and port, and reads binds and connections from its
// log.

import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { certificate, certificateKey } from '../network/certificate.ts'
import { freePort } from '../network/free-port.ts'
import { lastLines, nextEvent, until } from '../wait.ts'

/** Connections that this helper opens itself, which are not counted. */
const probes = 1

export const slapdBase = 'ou=people,dc=example,dc=com'

export interface SlapdOptions {
  /** Passwords by `uid`. */
  readonly people: Readonly<Record<string, string>>
  /** True if slapd rejects binds without TLS. */
  readonly demandsTls?: boolean
}

export class Slapd {
  readonly program: string
  readonly port: number
  readonly #dir: string
  readonly #child: ChildProcess
  readonly #said: () => string

  private constructor(program: string, dir: string, port: number, child: ChildProcess, said: () => string) {
    this.program = program
    this.#dir = dir
    this.port = port
    this.#child = child
    this.#said = said
  }

  /** @param program  its path, see program.ts */
  static async start(program: string, options: SlapdOptions): Promise<Slapd> {
    const dir = await mkdtemp(join(tmpdir(), 'troop-slapd-'))
    const config = await prepare(dir, options)
    const loaded = spawn(program, ['-T', 'add', '-f', config, '-l', join(dir, 'people.ldif')], {
      stdio: 'pipe',
    })
    const failed = listen(loaded)
    if ((await nextEvent(loaded, 'close'))[0] !== 0) throw new Error(`slapd did not load:\n${failed()}`)
    const port = await freePort()
    const child = spawn(program, ['-d', 'stats', '-f', config, '-h', `ldap://127.0.0.1:${port}/`], {
      stdio: ['ignore', 'ignore', 'pipe'],
    })
    const said = listen(child)
    await until(() => child.exitCode !== null || probe(port), { seen: () => lastLines(said()) })
    if (child.exitCode === null) return new Slapd(program, dir, port, child, said)
    await rm(dir, { recursive: true })
    throw new Error(`slapd did not start:\n${said()}`)
  }

  /** Distinguished names of all binds, in order. */
  get binds(): readonly string[] {
    return [...this.#said().matchAll(/ BIND dn="([^"]*)" method=128$/gm)].map(([, dn]) => dn as string)
  }

  /** Resolves when slapd has logged a bind of `dn`. `binds` then has all earlier ones, too. */
  async heard(dn: string): Promise<void> {
    await until(() => this.binds.includes(dn), {
      pause: () => once(this.#child.stderr as NodeJS.ReadableStream, 'data'),
    })
  }

  get connections(): number {
    return [...this.#said().matchAll(/ ACCEPT from /g)].length - probes
  }

  /** Number of closed connections. */
  get ended(): number {
    return [...this.#said().matchAll(/ fd=\d+ closed/g)].length - probes
  }

  /** Resolves when `count` connections are closed. */
  async closed(count: number): Promise<void> {
    await until(() => this.ended >= count, {
      pause: () => once(this.#child.stderr as NodeJS.ReadableStream, 'data'),
    })
  }

  /** Returns when all threads have stopped: the signal reaches them one after the other. */
  pause(): void {
    this.#child.kill('SIGSTOP')
    while (!isStopped(this.#child.pid as number));
  }

  resume(): void {
    this.#child.kill('SIGCONT')
  }

  async stop(): Promise<void> {
    this.resume()
    this.#child.kill('SIGTERM')
    if (this.#child.exitCode === null) await nextEvent(this.#child, 'exit')
    await rm(this.#dir, { recursive: true, force: true })
  }
}

async function prepare(dir: string, { people, demandsTls = false }: SlapdOptions): Promise<string> {
  const config = join(dir, 'slapd.conf')
  await mkdir(join(dir, 'data'))
  await writeFile(join(dir, 'certificate.pem'), certificate)
  await writeFile(join(dir, 'key.pem'), certificateKey)
  await writeFile(join(dir, 'people.ldif'), entries(people))
  await writeFile(
    config,
    `include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
modulepath /usr/lib/ldap
moduleload back_mdb
pidfile ${dir}/slapd.pid
argsfile ${dir}/slapd.args
# As many directories do: a name without a password is bound, as nobody.
allow bind_anon_cred
TLSCertificateFile ${dir}/certificate.pem
TLSCertificateKeyFile ${dir}/key.pem
${demandsTls ? 'security simple_bind=64' : ''}
database mdb
maxsize 10485760
suffix "dc=example,dc=com"
directory ${dir}/data
`,
  )
  return config
}

/** LDIF allows any characters in base64 values. */
function entries(people: SlapdOptions['people']): string {
  const base64 = (text: string) => Buffer.from(text).toString('base64')
  const folders = `dn: dc=example,dc=com\nobjectClass: domain\ndc: example\n
dn: ${slapdBase}\nobjectClass: organizationalUnit\nou: people\n\n`
  const persons = Object.entries(people).map(([name, password]) => {
    const escaped = [...Buffer.from(name)].map((byte) => `\\${byte.toString(16).padStart(2, '0')}`).join('')
    const dn = base64(`uid=${escaped},${slapdBase}`)
    const value = base64(name)
    return `dn:: ${dn}\nobjectClass: inetOrgPerson\nuid:: ${value}\ncn:: ${value}\nsn:: ${value}
userPassword:: ${base64(password)}\n`
  })
  return folders + persons.join('\n')
}

/** Collects the log output. */
function listen(child: ChildProcess): () => string {
  let said = ''
  child.stderr?.setEncoding('utf8').on('data', (text) => {
    said += text
  })
  return () => said
}

async function probe(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1')
  try {
    await nextEvent(socket, 'connect')
    return true
  } catch {
    return false
  } finally {
    socket.destroy()
  }
}

/** Reads the state of all threads from /proc (procfs(5)), where available. */
function isStopped(pid: number): boolean {
  const tasks = `/proc/${pid}/task`
  if (!existsSync(tasks)) return true
  return readdirSync(tasks).every((task) => /\) T /.test(readFileSync(`${tasks}/${task}/stat`, 'latin1')))
}
