// A control group that limits memory as a container does (cgroups(7)). It needs root.

import { execFile } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { mkdir, readFile, rmdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { sendSignal } from '../../../src/base/os/process.ts'
import { skipWithout } from '../programs/program.ts'
import { until } from '../wait.ts'

const groups = '/sys/fs/cgroup'

/**
 * Memory usage of a control group. All values are in bytes. Page cache counts only for the group that read
 * the file first.
 */
export interface GroupUse {
  readonly anonymous: number
  readonly file: number
  /** Shared memory, and files on a tmpfs. They are part of `file`. */
  readonly shared: number
  /** Version 1 of control groups counts socket buffers outside the limit, and version 2 within it. */
  readonly socket: number
  /** Anonymous and shared memory, and socket buffers. Under version 2, these must fit into the limit. */
  readonly unreclaimable: number
  /** All that counts against the limit. Version 1 reports the highest value so far. */
  readonly charged: number
}

export class MemoryGroup {
  readonly dir: string

  private constructor(dir: string) {
    this.dir = dir
  }

  static async make(bytes: number, releases: AsyncDisposableStack): Promise<MemoryGroup> {
    const dir = join(isVersion2() ? groups : await ownMemoryGroup(), `troop-${randomUUID()}`)
    await mkdir(dir)
    releases.defer(() => until(() => tryRemove(dir)))
    const group = new MemoryGroup(dir)
    await group.setLimit(bytes)
    return group
  }

  setLimit(bytes: number): Promise<void> {
    return writeFile(join(this.dir, isVersion2() ? 'memory.max' : 'memory.limit_in_bytes'), String(bytes))
  }

  get limitBytes(): number {
    return Number(read(this.dir, isVersion2() ? 'max' : 'limit_in_bytes'))
  }

  get use(): GroupUse {
    return useOf(this.dir)
  }

  /** Runs a program in the group. Rejects unless it exits with 0. */
  async run(...words: readonly string[]): Promise<void> {
    const [shell = '', ...through] = this.through
    await promisify(execFile)(shell, [...through, ...words])
  }

  /** Kills the programs that a node has left behind, such as the embedded Postgres. */
  async killAll(): Promise<void> {
    await until(async () => {
      const pids = (await readFile(join(this.dir, 'cgroup.procs'), 'utf8')).split('\n').filter(Boolean)
      for (const pid of pids) sendSignal(Number(pid), 'SIGQUIT')
      return pids.length === 0
    })
  }

  /** A command that executes a program in the group. */
  get through(): readonly string[] {
    return ['sh', '-c', 'echo $$ > "$0" && exec "$@"', join(this.dir, 'cgroup.procs')]
  }

  /** Processes that the kernel has killed for lack of memory. */
  get kills(): number {
    return numberIn(read(this.dir, isVersion2() ? 'events' : 'oom_control'), 'oom_kill')
  }

  /**
   * Version 1 counts socket buffers only once they have a limit, so this sets a limit that is too high to be
   * reached.
   */
  async countSockets(): Promise<void> {
    if (!isVersion2()) await writeFile(join(this.dir, 'memory.kmem.tcp.limit_in_bytes'), String(2 ** 40))
  }
}

export function useOf(dir: string): GroupUse {
  const stat = read(dir, 'stat')
  const anonymous = numberIn(stat, isVersion2() ? 'anon' : 'rss')
  const shared = numberIn(stat, 'shmem')
  const socket = isVersion2() ? numberIn(stat, 'sock') : Number(read(dir, 'kmem.tcp.usage_in_bytes'))
  return {
    anonymous,
    file: numberIn(stat, isVersion2() ? 'file' : 'cache'),
    shared,
    socket,
    unreclaimable: anonymous + shared + socket,
    charged: Number(read(dir, isVersion2() ? 'current' : 'max_usage_in_bytes')),
  }
}

/** Returns a command that executes a program within the limit, or undefined if this user cannot set one. */
export function limitMemory(
  bytes: number,
  releases: AsyncDisposableStack,
): Promise<readonly string[] | undefined> {
  return MemoryGroup.make(bytes, releases).then(
    (group) => group.through,
    () => undefined,
  )
}

/** Skips the tests of `context` unless this user can set limits. */
export function requireMemoryLimits(context: Mocha.Context): void {
  if (process.getuid?.() !== 0 || !existsSync(groups))
    skipWithout(context, 'the right to make control groups')
}

/** Returns false while the group is in use, since `troop stop` returns just before the node has exited. */
async function tryRemove(group: string): Promise<boolean> {
  try {
    await rmdir(group)
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EBUSY') throw error
    return false
  }
}

async function ownMemoryGroup(): Promise<string> {
  const [, path = '/'] = /^\d+:memory:(.*)$/m.exec(await readFile('/proc/self/cgroup', 'utf8')) ?? []
  return join(groups, 'memory', path)
}

function isVersion2(): boolean {
  return existsSync(join(groups, 'cgroup.controllers'))
}

function read(dir: string, name: string): string {
  return readFileSync(join(dir, `memory.${name}`), 'utf8')
}

function numberIn(text: string, name: string): number {
  return Number(new RegExp(`^${name} (\\d+)$`, 'm').exec(text)?.[1])
}
