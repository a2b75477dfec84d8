// The V8 heap flags for the process of a node or a replay. A worker's heap sizes are set when it is created,
// but the main thread's are fixed before any JavaScript runs.
import { constants, existsSync, readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { memoryLimit } from '../../base/os/container-memory.ts'
import { semiSpaceMb } from '../../settings/memory-plan.ts'

/**
 * Up to this memory limit, V8 itself chooses small semi-spaces. On a large machine, they take up to 128 MB.
 */
const smallLimitBytes = 512 * 2 ** 20

/** O_CLOEXEC, see proc_pid_fdinfo(5). */
const closesAtExec = 0o2000000

interface Descriptor {
  readonly fd: number
  readonly target: string
  readonly flags: number
}

/** Returns the flags that this process lacks. A size that the user has set takes precedence. */
export function missingHeapFlags(env: NodeJS.ProcessEnv, limitBytes = memoryLimit()): string[] {
  const isChosen = /--max.(semi.space|heap).size/.test(`${process.execArgv} ${env.NODE_OPTIONS}`)
  return isChosen || limitBytes <= smallLimitBytes ? [] : [`--max-semi-space-size=${semiSpaceMb(limitBytes)}`]
}

/**
 * Replaces this process by one with the missing flags, under the same process id. That takes about 50 ms.
 * Returns if it is needless or impossible.
 */
export function restartWithHeapFlags(): void {
  const flags = missingHeapFlags(process.env)
  if (flags.length === 0 || !keepsDescriptors()) return
  const { execPath, execArgv, argv, argv0, env } = process
  process.execve?.(execPath, [argv0, ...execArgv, ...flags, ...argv.slice(1)], env)
}

/**
 * Returns true if execve(2) would keep all inherited descriptors. Node marks some of them close-on-exec, such
 * as that of `-c /dev/fd/3`. Node's internal descriptors do not matter: those of its event loops, both ends
 * of their pipes, and duplicates of a terminal. Returns false without /proc.
 */
function keepsDescriptors(): boolean {
  if (!existsSync('/proc/self/fd')) return false
  const all = readdirSync('/proc/self/fd').flatMap(readDescriptor)
  const isNodeInternal = ({ target, flags }: Descriptor) =>
    target.startsWith('anon_inode:') ||
    target === '/dev/null' ||
    all.some(
      (other) =>
        other.target === target &&
        (other.fd <= 2 ? target.startsWith('/dev/') : (other.flags ^ flags) & constants.O_WRONLY),
    )
  return all.every(
    (descriptor) => descriptor.fd <= 2 || !(descriptor.flags & closesAtExec) || isNodeInternal(descriptor),
  )
}

function readDescriptor(fd: string): Descriptor[] {
  try {
    const [, flags = ''] = /^flags:\s+(\d+)/m.exec(readFileSync(`/proc/self/fdinfo/${fd}`, 'utf8')) ?? []
    return [{ fd: Number(fd), target: readlinkSync(`/proc/self/fd/${fd}`), flags: Number.parseInt(flags, 8) }]
  } catch {
    // The descriptor by which the list was read is closed by now.
    return []
  }
}
