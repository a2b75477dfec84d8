// Runs `troop` as a process, with its own configuration and working directory.

import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { stringify } from 'yaml'
import type { JsonObject } from '../../../src/base/json.ts'
import { freeAddress } from '../network/free-port.ts'
import { troopProgram } from '../node/bundle.ts'
import { type DatastoreAddress, patientCluster, patientPostgres } from '../node/node-process.ts'
import { inTime, lastLines } from '../wait.ts'

export interface Ran {
  /** The exit code. */
  readonly code: number | null
  readonly stdout: string
  readonly stderr: string
}

interface Keys {
  readonly input?: string
  /** Text after which standard input stays open. Without it, standard input closes after `input`. */
  readonly typed?: string | undefined
  readonly interruptAt?: string
  /** For TROOP_ADMIN_TOKEN. */
  readonly token?: string
  readonly variables?: Readonly<Record<string, string>>
}

const anyPort = '127.0.0.1:0'

export class CommandLine {
  readonly dir: string
  readonly configPath: string
  readonly workingDir: string
  readonly #settings: JsonObject

  private constructor(
    dir: string,
    cluster: string,
    { host, port, user, password, database }: DatastoreAddress,
  ) {
    this.dir = dir
    this.configPath = join(dir, 'troop.yml')
    this.workingDir = join(dir, 'work')
    this.#settings = {
      working_dir: this.workingDir,
      workers: 1,
      proxy_listen: anyPort,
      proxy_listen_ssl: anyPort,
      admin_listen: anyPort,
      admin_api_listen: anyPort,
      cluster_listen: cluster,
      cluster_listen_rpc: anyPort,
      cluster: patientCluster,
      postgres: { host, port, user, password, database, connect_timeout: patientPostgres.connect_timeout },
    }
  }

  static async on(datastore: DatastoreAddress): Promise<CommandLine> {
    const line = new CommandLine(await mkdtemp(join(tmpdir(), 'troop-cli-')), await freeAddress(), datastore)
    await line.configure({})
    return line
  }

  /** Replaces the configuration file. */
  async configure(settings: JsonObject): Promise<void> {
    await writeFile(this.configPath, stringify({ ...this.#settings, ...settings }))
  }

  /** Runs `troop` with `input` on standard input. */
  run(words: readonly string[], input = ''): Promise<Ran> {
    return this.#spawn(process.execPath, [troopProgram, ...words], { input })
  }

  /** Runs `troop` with a token for `--admin`. */
  runWith(token: string, words: readonly string[]): Promise<Ran> {
    return this.#spawn(process.execPath, [troopProgram, ...words], { token })
  }

  /** Runs `troop` with further environment variables. */
  runIn(variables: Readonly<Record<string, string>>, words: readonly string[]): Promise<Ran> {
    return this.#spawn(process.execPath, [troopProgram, ...words], { variables })
  }

  /** Runs `troop`, and presses Ctrl-C once its standard error has `text`. */
  interruptAt(text: string, ...words: readonly string[]): Promise<Ran> {
    return this.#spawn(process.execPath, [troopProgram, ...words], { interruptAt: text })
  }

  /** Runs a command on this configuration in a terminal of 80 columns. What it erased is left out. */
  onTerminal(...words: readonly string[]): Promise<Pick<Ran, 'code' | 'stdout'>> {
    return this.#onTerminal(words)
  }

  /** Someone types one line, and nothing after it. */
  answerOnTerminal(typed: string, ...words: readonly string[]): Promise<Pick<Ran, 'code' | 'stdout'>> {
    return this.#onTerminal(words, typed)
  }

  async #onTerminal(words: readonly string[], typed?: string): Promise<Pick<Ran, 'code' | 'stdout'>> {
    const command = ['stty cols 80;', process.execPath, troopProgram, ...words].join(' ')
    const { code, stdout } = await this.#spawn('script', ['-qefc', command, '/dev/null'], { typed })
    return { code, stdout: (stdout.split('\u001b[J').at(-1) ?? '').replaceAll('\r\n', '\n') }
  }

  #spawn(
    file: string,
    args: readonly string[],
    { input = '', typed, interruptAt, token, variables }: Keys,
  ): Promise<Ran> {
    const { PATH, NODE_COMPILE_CACHE } = process.env
    const env = {
      PATH,
      HOME: this.dir,
      NO_COLOR: '1',
      TROOP_CONFIG: this.configPath,
      ...(token && { TROOP_ADMIN_TOKEN: token }),
      ...(NODE_COMPILE_CACHE && { NODE_COMPILE_CACHE }),
      ...variables,
    }
    const child = spawn(file, args, { env })
    let stdout = ''
    let stderr = ''
    child.stdout.setEncoding('utf8').on('data', (text) => {
      stdout += text
    })
    child.stderr.setEncoding('utf8').on('data', (text) => {
      stderr += text
      if (interruptAt && !child.killed && stderr.includes(interruptAt)) child.kill('SIGINT')
    })
    child.stdin.on('error', () => undefined)
    if (typed === undefined) child.stdin.end(input)
    else child.stdin.write(`${typed}\n`)
    const ran = new Promise<Ran>((resolve, reject) => {
      child.once('error', reject)
      child.once('close', (code) => resolve({ code, stdout, stderr }))
    })
    return inTime(ran, `the end of ${args.join(' ')}`, () => lastLines(stdout + stderr))
  }

  /** Runs a command on this configuration. */
  troop(...words: readonly string[]): Promise<Ran> {
    return this.run([...words, '-c', this.configPath])
  }

  // biome-ignore lint/suspicious/noExplicitAny: a test knows what it asked for
  async status(): Promise<any> {
    return JSON.parse((await this.troop('status', '--json')).stdout)
  }

  async pid(): Promise<number> {
    return Number(await readFile(join(this.workingDir, 'troop.pid'), 'utf8'))
  }

  /** Stops the node, if one runs, and removes the directory. */
  async remove(): Promise<void> {
    await this.configure({})
    if (existsSync(this.workingDir)) await this.troop('stop', '--timeout', '5s')
    await rm(this.dir, { recursive: true, force: true })
  }
}
