// Starts a node in the background. It reports its progress over IPC until it serves.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { open } from 'node:fs/promises'
import { systemClock, withTimeout } from '../../base/clock.ts'
import { logFileMode } from '../../base/logs/blocking-file.ts'
import { systemRandom } from '../../base/random.ts'
import { CouldNotStart, type StartFailureDetails } from './errors.ts'
import { missingHeapFlags } from './heap-flags.ts'
import { prepareWorkingDir, workingDirAt } from './working-dir.ts'

/** Nothing follows `serving` or `failed`. */
export type LaunchMessage =
  | { readonly kind: 'progress'; readonly line: string }
  | { readonly kind: 'serving' }
  | ({
      readonly kind: 'failed'
      readonly message: string
      readonly hint?: string | undefined
    } & StartFailureDetails)

export interface LaunchOptions {
  readonly configPath: string | undefined
  readonly workingDir: string
  /** The node is stopped if it does not serve by then. */
  readonly timeoutMs: number
  /** Called with a line for each step. */
  readonly report: (line: string) => void
  /** Default: the environment of this process. */
  readonly env?: Readonly<Record<string, string | undefined>>
  /** Interrupts the start. */
  readonly signal: AbortSignal
}

/** Includes waiting for another node's migrations, and creating an embedded server. */
export const startTimeoutMs = 15 * 60_000

/**
 * Resolves once the node serves.
 * @throws {CouldNotStart} if it exited or did not serve in time; then no process remains
 */
export async function launch(options: LaunchOptions): Promise<void> {
  const { configPath, report, timeoutMs, env = process.env, signal } = options
  const dir = workingDirAt(options.workingDir)
  if (await prepareWorkingDir(dir.path, systemRandom)) report(`Creating working directory at ${dir.path}`)
  // A separate file: a process can't reopen its standard output after a rotation.
  const output = await open(dir.outputFile, 'a', logFileMode)
  const entry = process.argv[1] as string
  const args = [
    'start',
    '--foreground',
    '--launched',
    ...(configPath === undefined ? [] : ['-c', configPath]),
  ]
  const child = spawn(process.execPath, [...process.execArgv, ...missingHeapFlags(env), entry, ...args], {
    detached: true,
    env,
    stdio: ['ignore', output.fd, output.fd, 'ipc'],
  })
  const interrupt = () => child.kill('SIGINT')
  signal.addEventListener('abort', interrupt)
  if (signal.aborted) interrupt()
  const serving = new Promise<void>((resolve, reject) => {
    const hint = `see ${dir.logFile}`
    child.on('message', (message: LaunchMessage) => {
      if (message.kind === 'progress') report(message.line)
      if (message.kind === 'serving') resolve()
      if (message.kind === 'failed') reject(new CouldNotStart(message.message, message.hint ?? hint, message))
    })
    child.once('error', (error) => reject(new CouldNotStart(error.message, hint)))
    child.once('exit', (code, signal) => {
      const message = `the node exited with ${signal ?? `code ${code}`} before it started serving`
      reject(new CouldNotStart(message, `see ${dir.outputFile}`))
    })
  })
  try {
    await withTimeout(systemClock, timeoutMs, serving, () => {
      const message = `the node is not serving after ${timeoutMs / 1000} s`
      return new CouldNotStart(message, `see ${dir.logFile}; use --timeout to wait longer`)
    })
  } catch (error) {
    if (child.exitCode === null && child.signalCode === null) {
      const exited = once(child, 'exit')
      child.kill('SIGINT')
      await withTimeout(systemClock, exitLimitMs, exited, () => new Error('it does not end')).catch(() =>
        child.kill('SIGKILL'),
      )
    }
    throw error
  } finally {
    signal.removeEventListener('abort', interrupt)
    await output.close()
    if (child.connected) child.disconnect()
    child.unref()
  }
}

/** Time for the child to exit after SIGINT. Stopping an embedded server takes the longest. */
const exitLimitMs = 60_000

/** Sends a message to the launching process, if there is one. */
export function notifyLauncher(message: LaunchMessage): Promise<void> {
  return new Promise((resolve) => {
    if (!process.connected || !process.send) return resolve()
    process.send(message, undefined, undefined, () => resolve())
  })
}
