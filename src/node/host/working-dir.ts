// The working directory of a node, which only one node can use at a time.
import { access, constants, mkdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { ContainerLock, isAbandoned, lockHolder } from '../../base/os/container-lock.ts'
import { ifExists } from '../../base/os/if-exists.ts'
import { lockHolderPid, PidLockFile, takeoverLockPath } from '../../base/os/pid-lock-file.ts'
import type { Random } from '../../base/random.ts'
import { NodeElsewhere, NodeRunning, WorkingDirUnusable } from './errors.ts'

export interface WorkingDir {
  readonly path: string
  /** Locked while a node runs, also for other containers. */
  readonly lockFile: string
  /** Contains the pid only. */
  readonly pidFile: string
  /** Log of a node in the background. */
  readonly logFile: string
  /** Other output: of plugins, warnings of Node, the cause of a crash. */
  readonly outputFile: string
  /** Address and token for commands, and the id of the local copy, see node/control/token.ts. */
  readonly controlFile: string
  /** Keeps the node's name across restarts. */
  readonly nameFile: string
  /** See sponsorship-file.ts. */
  readonly sponsorshipFile: string
  /** See workers/source-port-file.ts. */
  readonly sourcePortFile: string
  /** The cluster id and the database address of the last run, see cluster-marker-file.ts. */
  readonly clusterFile: string
  /**
   * The local copy of the datastore, and in it the receipt, which records what the node may have
   * acknowledged. Only the owner may enter.
   */
  readonly copyDir: string
  readonly receiptFile: string
  /** The self-signed certificate and its key. */
  readonly certificateFile: string
  readonly keyFile: string
}

export function workingDirAt(path: string): WorkingDir {
  return {
    path,
    lockFile: join(path, 'troop.lock'),
    pidFile: join(path, 'troop.pid'),
    logFile: join(path, 'logs', 'troop.log'),
    outputFile: join(path, 'logs', 'output.log'),
    controlFile: join(path, 'control.json'),
    nameFile: join(path, 'node-name'),
    sponsorshipFile: join(path, 'sponsored.json'),
    sourcePortFile: join(path, 'udp-ports'),
    clusterFile: join(path, 'cluster-id'),
    copyDir: join(path, 'copy'),
    receiptFile: join(path, 'copy', 'receipt'),
    certificateFile: join(path, 'ssl', 'troop-default.crt'),
    keyFile: join(path, 'ssl', 'troop-default.key'),
  }
}

/**
 * Creates missing directories. Returns true if `path` was missing.
 * @throws {WorkingDirUnusable} if it is full, not a directory, or not accessible
 */
export async function prepareWorkingDir(path: string, random: Random): Promise<boolean> {
  const existing = await ifExists(stat(path)).catch((error) => {
    throw new WorkingDirUnusable(path, 'cannot be accessed', error)
  })
  if (existing && !existing.isDirectory()) throw new WorkingDirUnusable(path, 'is not a directory')
  try {
    await mkdir(join(path, 'logs'), { recursive: true })
  } catch (error) {
    throw new WorkingDirUnusable(path, existing ? 'is not writable' : 'cannot be created', error)
  }
  for (const [mode, ability] of [
    [constants.R_OK, 'readable'],
    [constants.W_OK, 'writable'],
    [constants.X_OK, 'executable'],
  ] as const) {
    await access(path, mode).catch((error) => {
      throw new WorkingDirUnusable(path, `is not ${ability}`, error)
    })
  }
  await requireFreeSpace(path, random)
  return existing === undefined
}

/** More than a node stores there, except for logs and the local copy. */
const probeBytes = 64 * 1024

/** Only a test write shows whether there is space. */
async function requireFreeSpace(path: string, random: Random): Promise<void> {
  const probe = join(path, `room.${random.hex(4)}`)
  try {
    await writeFile(probe, Buffer.alloc(probeBytes), { flush: true })
  } catch (error) {
    throw new WorkingDirUnusable(path, 'cannot be written to', error)
  } finally {
    await rm(probe, { force: true })
  }
}

/** Returns undefined before the first registration. */
export async function readName(file: string): Promise<string | undefined> {
  return (await ifExists(readFile(file, 'utf8')))?.trim() || undefined
}

/** Stores `name` in `file`, and returns it. */
export async function replaceName(file: string, name: string, random: Random): Promise<string> {
  const temporary = `${file}.${random.hex(4)}`
  await writeFile(temporary, `${name}\n`, { flush: true })
  await rename(temporary, file)
  return name
}

/**
 * Keeps nodes of all containers out of the directory. Only the holder may touch the pid file.
 * @throws {NodeElsewhere} {NodeRunning} if a node runs or starts there
 */
export async function lockWorkingDir(dir: WorkingDir): Promise<ContainerLock> {
  const lock = await ContainerLock.acquire(dir.lockFile)
  if (lock) return lock
  throw new NodeRunning((await findNodePid(dir)) ?? 0, dir.pidFile)
}

/**
 * Returns the pid of the node that runs in the directory. Without flock(1), it has only a pid file.
 * @throws {NodeElsewhere} if the pid belongs to another container
 */
export async function findNodePid(dir: WorkingDir): Promise<number | undefined> {
  const holder = await lockHolder(dir.lockFile)
  if (holder && !holder.sharesPids) throw new NodeElsewhere(dir.path, holder.hostName)
  if (holder) return lockHolderPid(dir.pidFile, true)
  return lockHolderPid(dir.pidFile, (await isAbandoned(dir.lockFile)) ? false : undefined)
}

/** Removes the pid file of a crashed node, whose pid any process may have by now. The caller has the lock. */
export async function removeStalePidFile({ pidFile }: WorkingDir): Promise<void> {
  if ((await lockHolderPid(pidFile, false)) === undefined) await rm(pidFile, { force: true })
}

/**
 * Marks the directory as used by this process, and replaces the pid file of a crashed node.
 * @throws {NodeRunning} if a node runs or starts there
 */
export async function acquirePidFile(path: string, random: Random): Promise<PidLockFile> {
  const lock = await PidLockFile.acquire(path, random)
  if (lock) return lock
  const pid = (await lockHolderPid(path)) ?? (await lockHolderPid(takeoverLockPath(path)))
  throw new NodeRunning(pid ?? 0, path)
}
