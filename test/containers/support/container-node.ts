// A node from this checkout with the variables and files of a container, in the network of a sandbox.
import { once } from 'node:events'
import { chmod, mkdir, mkdtemp, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { systemClock } from '../../../src/base/clock.ts'
import { kongProgram, troopProgram } from '../../support/node/bundle.ts'
import { lastLines, until } from '../../support/wait.ts'
import { imageEnvironment } from './dockerfile.ts'
import type { Sandbox } from './sandbox.ts'

export interface Container {
  /** The command, in place of the image's. */
  readonly args?: readonly string[]
  /** These variables override those of the image. */
  readonly env: Readonly<Record<string, string>>
  /** The mount points of writable volumes. */
  readonly folders: readonly string[]
  /** The content of mounted files, by path. */
  readonly files: Readonly<Record<string, string>>
}

export interface Reply {
  /** 0 if no response came. */
  readonly status: number
  readonly body: string
}

const programs: Readonly<Record<string, string[]>> = {
  troop: [process.execPath, troopProgram],
  kong: [process.execPath, kongProgram],
}

/** A folder acts as the root of the container, and paths in variables are moved into it. */
export class ContainerNode {
  readonly #sandbox: Sandbox
  readonly #root: string
  #output = ''
  #exitCode: number | null | undefined

  /**
   * Resolves once the process runs. It ends with the sandbox.
   * @param previous  a container that has ended, and leaves its volumes to this one
   */
  static async launch(
    sandbox: Sandbox,
    container: Container,
    previous?: ContainerNode,
  ): Promise<ContainerNode> {
    const node = new ContainerNode(
      sandbox,
      previous ? previous.#root : await mkdtemp(join(sandbox.dir, 'root-')),
    )
    await node.#mount(container)
    await node.#spawn({ ...imageEnvironment(), ...container.env }, container.args)
    return node
  }

  private constructor(sandbox: Sandbox, root: string) {
    this.#sandbox = sandbox
    this.#root = root
  }

  /** The location of a container path on this machine. */
  place(path: string): string {
    return join(this.#root, path)
  }

  /** Sends one request with curl, which takes `options`. */
  async ask(url: string, ...options: readonly string[]): Promise<Reply> {
    const curl = ['curl', '--silent', '--globoff', '--noproxy', '*', '--write-out', '%{http_code}']
    const output = await this.#sandbox
      .run('containers', ...curl, ...options, url)
      .catch((error: { stdout: string }) => error.stdout)
    return { status: Number(output.slice(-3)), body: output.slice(0, -3) }
  }

  /**
   * Polls until the response has this status, as a probe does. Rejects if a started node does not listen
   * there.
   */
  async answers(url: string, status: number): Promise<void> {
    await this.#until(async () => {
      const hasStarted = /\[OK\] +Started/.test(this.#output)
      const reply = await this.ask(url)
      if (hasStarted && reply.status === 0) throw new Error(`${url} does not answer:\n${this.#output}`)
      return reply.status === status
    })
  }

  /** Polls until the body matches. */
  async shows(url: string, pattern: RegExp): Promise<void> {
    await this.#until(async () => pattern.test((await this.ask(url)).body))
  }

  /** Resolves with the output once it matches. */
  async printed(pattern: RegExp): Promise<string> {
    await this.#until(() => pattern.test(this.#output))
    return this.#output
  }

  async exitCode(): Promise<number | null | undefined> {
    await this.#until(() => this.#exitCode !== undefined)
    return this.#exitCode
  }

  async #mount({ folders, files }: Container): Promise<void> {
    // The embedded Postgres runs under another account than root.
    for (const folder of [this.#sandbox.dir, this.#root]) await chmod(folder, 0o755)
    for (const folder of folders) await mkdir(this.place(folder), { recursive: true })
    for (const [path, content] of Object.entries(files)) {
      await mkdir(dirname(this.place(path)), { recursive: true })
      await writeFile(this.place(path), content)
    }
  }

  async #spawn(
    env: Readonly<Record<string, string>>,
    args: readonly string[] = ['troop', 'start', '--foreground'],
  ): Promise<void> {
    const moved = (value: string) => (/^\/(etc|home|var)\//.test(value) ? this.place(value) : value)
    const variables = Object.entries({ ...env, HOME: '/home/kong' }).map(
      ([name, value]) => `${name}=${moved(value)}`,
    )
    const command = args.flatMap((word) => programs[word] ?? moved(word))
    const child = this.#sandbox.spawn(
      'containers',
      'env',
      '-i',
      `PATH=${process.env.PATH}`,
      ...variables,
      ...command,
    )
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', (text) => {
        this.#output += text
      })
    }
    child.once('close', (code, signal) => {
      if (signal) this.#output += `ended by ${signal}\n`
      this.#exitCode = code
    })
    await once(child, 'spawn')
  }

  async #until(condition: () => boolean | Promise<boolean>): Promise<void> {
    const pause = () => {
      if (this.#exitCode !== undefined) throw new Error(`the node has ended:\n${this.#output}`)
      return systemClock.sleep(200)
    }
    await until(condition, { pause, seen: () => lastLines(this.#output) })
  }
}
