// A control group that limits memory as a container does (cgroups(7)). It needs root.
import { randomUUID } from 'node:crypto'
import { existsSync } from 'node:fs'
import { mkdir, readFile, rmdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { skipWithout } from '../programs/program.ts'
import { until } from '../wait.ts'

const groups = '/sys/fs/cgroup'

/** Returns a command that executes a program within the limit, or undefined if this user cannot set one. */
export async function limitMemory(
  bytes: number,
  releases: AsyncDisposableStack,
): Promise<readonly string[] | undefined> {
  const isVersion2 = existsSync(join(groups, 'cgroup.controllers'))
  try {
    const group = join(isVersion2 ? groups : await ownMemoryGroup(), `troop-${randomUUID()}`)
    await mkdir(group)
    releases.defer(() => until(() => tryRemove(group)))
    await writeFile(join(group, isVersion2 ? 'memory.max' : 'memory.limit_in_bytes'), String(bytes))
    return ['sh', '-c', 'echo $$ > "$0" && exec "$@"', join(group, 'cgroup.procs')]
  } catch {
    return undefined
  }
}

/** Skips the tests of `context` unless this user can set limits. */
export function requireMemoryLimits(context: Mocha.Context): void {
  if (process.getuid?.() !== 0 || !existsSync(groups))
    skipWithout(context, 'the right to make control groups')
}

/** Returns false while the group is in use, since `troop stop` returns just before the node is gone. */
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
