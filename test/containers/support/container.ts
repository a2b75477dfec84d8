// A running container. Its health check and its stop signal are the image's.
import { EventEmitter, once } from 'node:events'
import { basename, join } from 'node:path'
import { inTime, lastLines, until } from '../../support/wait.ts'
import type { ImageConfig } from './image-store.ts'
import type { Sandbox } from './sandbox.ts'

export class Container {
  /** Resolves with the exit code. */
  readonly exited: Promise<number>
  readonly #sandbox: Sandbox
  readonly #id: string
  readonly #image: ImageConfig
  readonly #events = new EventEmitter()
  #output = ''
  #hasExited = false

  /** Starts the container of `bundle`, a folder with config.json. */
  constructor(sandbox: Sandbox, bundle: string, image: ImageConfig) {
    this.#sandbox = sandbox
    this.#id = basename(bundle)
    this.#image = image
    const child = sandbox.spawn('containers', ...this.#runc('run', '--bundle', bundle, this.#id))
    child.stdin.end()
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', (text: string) => {
        this.#output += text
        this.#events.emit('change')
      })
    }
    this.exited = once(child, 'close').then(([code]) => {
      this.#hasExited = true
      this.#events.emit('change')
      return code
    })
  }

  /** Standard output and standard error so far. */
  get output(): string {
    return this.#output
  }

  /** Resolves when the output matches. Rejects if the container exits first. */
  async waitForOutput(pattern: RegExp): Promise<void> {
    const pause = () => {
      if (this.#hasExited) throw new Error(`the container exited without ${pattern}:\n${this.#output}`)
      return once(this.#events, 'change')
    }
    await until(() => pattern.test(this.#output), {
      claim: String(pattern),
      pause,
      seen: () => lastLines(this.#output),
    })
  }

  /** Runs a command as `docker exec` does, and resolves with its output. Rejects if it fails. */
  exec(...command: readonly string[]): Promise<string> {
    return this.#sandbox.run('containers', ...this.#runc('exec', this.#id, ...command))
  }

  /** Rejects if the image's health check fails. */
  async checkHealth(): Promise<void> {
    const [form, ...command] = this.#image.Healthcheck.Test
    await this.exec(...(form === 'CMD-SHELL' ? ['sh', '-c'] : []), ...command)
  }

  /** Sends the image's stop signal, and resolves with the exit code. */
  async stop(): Promise<number> {
    await this.#sandbox.run('containers', ...this.#runc('kill', this.#id, this.#image.StopSignal))
    return this.#waitForExit()
  }

  /** Kills the container if it runs. runc then removes its control group, which would outlast the sandbox. */
  async kill(): Promise<void> {
    // runc cannot kill a container that it is still creating.
    const runs = () =>
      this.#sandbox.run('containers', ...this.#runc('state', this.#id)).then(
        (state) => JSON.parse(state).status === 'running',
        () => false,
      )
    await until(() => this.#hasExited || runs(), { seen: () => lastLines(this.#output) })
    if (this.#hasExited) return
    // The command fails if the container has exited by itself meanwhile.
    await this.#sandbox.run('containers', ...this.#runc('kill', this.#id, 'KILL')).catch(() => undefined)
    await this.#waitForExit()
  }

  #waitForExit(): Promise<number> {
    return inTime(this.exited, `the exit of the container ${this.#id}`, () => lastLines(this.#output))
  }

  #runc(...words: readonly string[]): string[] {
    return ['runc', '--root', join(this.#sandbox.dir, 'runc'), ...words]
  }
}
