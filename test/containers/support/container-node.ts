// A node from this checkout with the variables and files of a container, in the network of a sandbox.
import { once } from 'node:events'
import { chmod, mkdir, mkdtemp, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { systemClock } from '../../../src/base/clock.ts'
import { troopProgram } from '../../support/bundle.ts'
import { imageEnvironment } from './dockerfile.ts'
import type { Sandbox } from './sandbox.ts'

export interface Container {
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

/** A folder stands for the root of the container, and paths in variables are moved into it. */
export class ContainerNode {
  readonly #sandbox: Sandbox
  readonly #root: string
  #output = ''
  #hasEnded = false

  /** Resolves once the process runs. It ends with the sandbox. */
  static async launch(sandbox: Sandbox, container: Container): Promise<ContainerNode> {
    const node = new ContainerNode(sandbox, await mkdtemp(join(sandbox.dir, 'root-')))
    await node.#mount(container)
    await node.#spawn({ ...imageEnvironment(), ...container.env })
    return node
  }

  private constructor(sandbox: Sandbox, root: string) {
    this.#sandbox = sandbox
    this.#root = root
  }

  /** The place of a path of the container on this machine. */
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

  /** Asks until the response has this status, as a probe does. Rejects if a started node does not listen there. */
  async answers(url: string, status: number): Promise<void> {
    await this.#until(async () => {
      const hasStarted = /\[OK\] +Started/.test(this.#output)
      const reply = await this.ask(url)
      if (hasStarted && reply.status === 0) throw new Error(`${url} does not answer:\n${this.#output}`)
      return reply.status === status
    })
  }

  /** Resolves with the output once it matches. */
  async printed(pattern: RegExp): Promise<string> {
    await this.#until(() => pattern.test(this.#output))
    return this.#output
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

  async #spawn(env: Readonly<Record<string, string>>): Promise<void> {
    const variables = Object.entries({ ...env, HOME: '/home/kong' }).map(
      ([name, value]) => `${name}=${/^\/(etc|home|var)\//.test(value) ? this.place(value) : value}`,
    )
    const command = [process.execPath, troopProgram, 'start', '--foreground']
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
    child.once('close', () => {
      this.#hasEnded = true
    })
    await once(child, 'spawn')
  }

  async #until(condition: () => boolean | Promise<boolean>): Promise<void> {
    while (!(await condition())) {
      if (this.#hasEnded) throw new Error(`the node has ended:\n${this.#output}`)
      await systemClock.sleep(200)
    }
  }
}
