// Runs a third-party server on a free port.
import { type ChildProcess, spawn } from 'node:child_process'
import { connect } from 'node:net'
import { freePort } from '../network/free-port.ts'
import { lastLines, nextEvent, until } from '../wait.ts'

export class ServerProcess {
  readonly port: number
  readonly #child: ChildProcess
  readonly #output: () => string

  private constructor(port: number, child: ChildProcess, output: () => string) {
    this.port = port
    this.#child = child
    this.#output = output
  }

  /**
   * Resolves once the server accepts connections.
   * @param args  returns its arguments, given the port that it must listen on, on 127.0.0.1
   * @param previousPort  the port of a stopped server that this one replaces
   */
  static async start(
    program: string,
    args: (port: number) => readonly string[],
    previousPort?: number,
  ): Promise<ServerProcess> {
    const port = previousPort ?? (await freePort())
    const child = spawn(program, args(port), { stdio: ['ignore', 'pipe', 'pipe'] })
    let output = ''
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', (text) => {
        output += text
      })
    }
    await until(() => child.exitCode !== null || accepts(port), { seen: () => lastLines(output) })
    if (child.exitCode !== null) throw new Error(`${program} did not start:\n${output}`)
    return new ServerProcess(port, child, () => output)
  }

  /** Output so far. */
  get output(): string {
    return this.#output()
  }

  /** @param signal  a server with child processes needs one that it can handle */
  async stop(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    this.#child.kill(signal)
    if (this.#child.exitCode === null && this.#child.signalCode === null) await nextEvent(this.#child, 'exit')
  }
}

function accepts(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1')
    socket.once('connect', () => resolve(true)).once('error', () => resolve(false))
    socket.once('connect', () => socket.destroy())
  })
}
