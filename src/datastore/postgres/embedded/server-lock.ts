// Ensures that only one container uses the files of the embedded server. Every process of the server inherits
// the lock, so it lasts as long as any of them can write. Postgres's own safeguards, its pid file and its
// shared memory, do not reach other containers.
import { readdir, readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import type { Clock } from '../../../base/clock.ts'
import { type LockHolder, lockHolder } from '../../../base/os/container-lock.ts'
import { ifExists } from '../../../base/os/if-exists.ts'
import { EmbeddedPostgresFailed } from '../errors.ts'
import { hasStalePid } from './postmaster.ts'

/**
 * A setting without effect. Postgres records it in `postmaster.opts`, which thus shows that the server got
 * the lock.
 */
export const lockMarkerSetting = 'troop.has_lock'

/** An idle node writes a heartbeat, and so to the WAL, every 10 to 11 s. */
const watchMs = 15_000
const watchPollMs = 100

export function serverLockIn(dir: string): string {
  return join(dir, 'server.lock')
}

/**
 * Returns the holder if its server cannot be stopped or reached from here. Its port may be another server's
 * here.
 */
export async function otherContainerHolder(dir: string): Promise<LockHolder | undefined> {
  const holder = await lockHolder(serverLockIn(dir))
  return holder?.sharesPids && holder.sharesNetwork ? undefined : holder
}

/** @throws {EmbeddedPostgresFailed} if another container has the directory */
export async function rejectOtherContainer(dir: string): Promise<void> {
  const holder = await otherContainerHolder(dir)
  if (holder) throw inUse(dir, `with the host name ${holder.hostName}`)
}

/**
 * People delete lock files that are in their way. If a server without a lock has left a pid file and is not
 * visible, it was killed or it runs in another container. Only its writes can show which.
 * @throws {EmbeddedPostgresFailed} if it writes
 */
export async function rejectUnlockedServer(dir: string, clock: Clock, signal?: AbortSignal): Promise<void> {
  const data = join(dir, 'data')
  const commandLine = await ifExists(readFile(join(data, 'postmaster.opts'), 'utf8'))
  const hasLock = commandLine?.includes(lockMarkerSetting) && (await ifExists(stat(serverLockIn(dir))))
  if (hasLock || !(await hasStalePid(data))) return
  const before = await lastWalWrite(data)
  const deadline = clock.monotonic() + watchMs
  while (clock.monotonic() < deadline && !signal?.aborted) {
    await clock.sleep(watchPollMs, signal)
    if ((await lastWalWrite(data)) !== before)
      throw inUse(dir, 'with an older version of troop or a deleted server.lock')
  }
}

async function lastWalWrite(data: string): Promise<number> {
  const wal = join(data, 'pg_wal')
  const files = await Promise.all((await readdir(wal)).map((name) => ifExists(stat(join(wal, name)))))
  return Math.max(...files.map((file) => file?.mtimeMs ?? 0))
}

function inUse(dir: string, detail: string): EmbeddedPostgresFailed {
  return new EmbeddedPostgresFailed(
    `the embedded Postgres in ${dir} is in use by another container, ${detail}`,
    {
      hint: 'run the command in that container (docker exec), or stop that container first; running nodes in multiple containers requires a Postgres server (postgres.host)',
    },
  )
}
