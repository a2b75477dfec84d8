// Runs a command of a plugin server, without a shell, in a process group that is terminated when the node
// exits.
import { spawn } from 'node:child_process'
import type { Readable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { describeError } from '../../base/errors.ts'

/**
 * A node that gets SIGKILL cannot terminate its children, so this script does: it reads a process group id,
 * waits for the end of its input, and then sends SIGTERM. SIGKILL follows after two seconds.
 */
const watchdogScript = 'read group || exit; read _; kill -TERM -$group && sleep 2 && kill -KILL -$group'

/** A server is the operator's code, but it has no use for the node's own secrets. */
const withheldVariables = /^(TROOP|KONG_(PG|CLUSTER|KEYRING))_/

export interface ServerCommand {
  readonly stdout: Readable
  readonly stderr: Readable
  /** Resolves with the exit code, the signal, or the reason why the program did not start. */
  readonly ended: Promise<number | string>
  stop(): void
  kill(): void
}

export function startCommand([program = '', ...args]: readonly string[], cwd: string): ServerCommand {
  const variables = Object.entries(process.env).filter(([name]) => !withheldVariables.test(name))
  const patch = fileURLToPath(new URL('./js-server-patch.cjs', import.meta.url))
  const NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ''} --require ${JSON.stringify(patch)}`
  const options = { cwd, env: { ...Object.fromEntries(variables), NODE_OPTIONS }, detached: true }
  const child = spawn(program, args, { ...options, stdio: ['ignore', 'pipe', 'pipe'] })
  const watchdog = spawn('/bin/sh', ['-c', watchdogScript], {
    ...options,
    stdio: ['pipe', 'ignore', 'ignore'],
  })
  const ended = new Promise<number | string>((resolve) => {
    child.on('exit', (code, signal) => resolve(code ?? String(signal)))
    // A server must not run without its watchdog.
    watchdog.on('exit', () => child.kill('SIGKILL'))
    for (const spawned of [child, watchdog]) spawned.on('error', (error) => resolve(describeError(error)))
  }).finally(() => {
    for (const { pid } of [child, watchdog]) if (pid) killGroup(pid)
  })
  watchdog.stdin.on('error', () => {})
  if (child.pid) watchdog.stdin.write(`${child.pid}\n`)
  return {
    stdout: child.stdout.setEncoding('utf8'),
    stderr: child.stderr.setEncoding('utf8'),
    ended,
    stop: () => watchdog.stdin.end(),
    kill: () => child.kill('SIGKILL'),
  }
}

function killGroup(pid: number): void {
  try {
    process.kill(-pid, 'SIGKILL')
  } catch {
    // The group has exited, or its remaining processes have changed their user.
  }
}
