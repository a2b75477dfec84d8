// Runs programs as containers do: in namespaces of their own, but with the files of this machine.
import { type ChildProcessWithoutNullStreams, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { nextEvent } from '../wait.ts'
import { skipWithout } from './program.ts'

const flags = ['--pid', '--net', '--ipc', '--uts', '--mount-proc', '--kill-child']
const setUp = 'ip link set lo up && echo "$0" > /proc/sys/kernel/hostname && exec "$@"'

/** Skips the tests of `context` if this user may not create namespaces, or fails if TEST_SKIPS is `none`. */
export function requireNamespaces(context: Mocha.Context): void {
  if (spawnSync('unshare', [...flags, 'sh', '-c', setUp, 'probe', 'true']).status === 0) return
  console.warn('      no namespaces on this machine: they need root, unshare and iproute2')
  skipWithout(context, 'the right to make namespaces')
}

/** Returns the command prefix that runs a program under another host name. */
export function onHost(hostName: string): readonly string[] {
  return ['unshare', '--uts', 'sh', '-c', 'echo "$0" > /proc/sys/kernel/hostname && exec "$@"', hostName]
}

export interface CommandResult {
  readonly code: number | null
  /** Standard output and standard error. */
  readonly output: string
}

export class Namespaces {
  readonly #unshare: ChildProcessWithoutNullStreams
  readonly #env: NodeJS.ProcessEnv
  readonly #closed: Promise<unknown>

  /** Process 1 only waits, so the namespaces outlive every command. They end with this process. */
  static async start(hostName: string, env: NodeJS.ProcessEnv): Promise<Namespaces> {
    const init = ['sh', '-c', 'echo; read -r line']
    const unshare = spawn('unshare', [...flags, 'sh', '-c', setUp, hostName, ...init])
    await nextEvent(unshare.stdout, 'data')
    return new Namespaces(unshare, env)
  }

  private constructor(unshare: ChildProcessWithoutNullStreams, env: NodeJS.ProcessEnv) {
    this.#unshare = unshare
    this.#env = env
    this.#closed = once(unshare, 'close')
  }

  /** Like `docker exec`. */
  exec(...command: readonly string[]): Promise<CommandResult> {
    return this.execIn(['--pid', '--net', '--ipc', '--uts', '--mount'], ...command)
  }

  /** @param namespaces  flags of nsenter(1); the command keeps the other namespaces of this process */
  async execIn(namespaces: readonly string[], ...command: readonly string[]): Promise<CommandResult> {
    const target = ['--target', await this.initPid(), `--wd=${process.cwd()}`]
    const child = spawn('nsenter', [...target, ...namespaces, ...command], { env: this.#env })
    let output = ''
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', (text: string) => {
        output += text
      })
    }
    const [code] = await nextEvent(child, 'close')
    return { code, output }
  }

  /** Like `docker kill`: when process 1 ends, the kernel sends SIGKILL to all others. */
  async kill(): Promise<void> {
    this.#unshare.stdin.end()
    await this.#closed
  }

  async initPid(): Promise<string> {
    const { pid } = this.#unshare
    return (await readFile(`/proc/${pid}/task/${pid}/children`, 'utf8')).trim()
  }
}
