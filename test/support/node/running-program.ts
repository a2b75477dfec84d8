import { type ChildProcess, spawn } from 'node:child_process'
import { expect } from 'chai'
import { nextEvent, until } from '../wait.ts'

/** A child process whose output a test inspects. */
export class RunningProgram {
  readonly child: ChildProcess
  output = ''

  constructor(program: string, args: readonly string[], env: NodeJS.ProcessEnv) {
    this.child = spawn(program, args, { env, stdio: ['pipe', 'pipe', 'inherit'] })
    this.child.stdout?.setEncoding('utf8').on('data', (text) => {
      this.output += text
    })
  }

  /** Waits until the output matches `pattern`. Fails if the process exits first. */
  async printed(pattern: RegExp): Promise<void> {
    await until(() => this.child.exitCode !== null || pattern.test(this.output))
    expect(this.output).to.match(pattern)
  }

  /** Resolves with its exit code. */
  async ended(): Promise<number | null> {
    if (this.child.exitCode === null && this.child.signalCode === null) await nextEvent(this.child, 'close')
    return this.child.exitCode
  }

  /** Stops the process, if it is still running. */
  async remove(): Promise<void> {
    this.child.kill('SIGINT')
    await this.ended()
  }
}
