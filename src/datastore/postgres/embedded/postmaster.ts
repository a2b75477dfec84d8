// Reads `postmaster.pid`, by which a Postgres server marks its data directory as used. Its process id is
// valid in the server's own container only, so callers look at server-lock.ts first.
import { readFile, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { ifExists } from '../../../base/os/if-exists.ts'
import { hasWorkingDir, isOfOtherUser, isRunning, processName } from '../../../base/os/process.ts'

export interface Postmaster {
  readonly pid: number
  /** 0 until the server has written it. */
  readonly port: number
  readonly state: 'starting' | 'ready' | 'stopping'
}

/**
 * Returns the server that runs in `data`, or undefined. Ignores the file of an exited server, even if another
 * program has its process id now.
 */
export async function readPostmaster(data: string): Promise<Postmaster | undefined> {
  const postmaster = parsePostmaster(await read(pidFileIn(data)))
  if (!postmaster || (await isOtherProcess(postmaster.pid, data))) return undefined
  // This check comes last, because a process that has just exited does not look like another program.
  return (await isRunning(postmaster.pid)) ? postmaster : undefined
}

export function pidFileIn(data: string): string {
  return join(data, 'postmaster.pid')
}

/**
 * Removes the file of an exited server. Postgres does so itself unless the process id exists. That can be
 * another program, or a zombie that process 1 of a container does not reap, and then Postgres refuses to
 * start. A running server exits if its file is removed, so any possible server keeps it. Postgres detects
 * remains of an old server by its shared memory.
 */
export async function removeStalePid(data: string): Promise<void> {
  if (await hasStalePid(data)) await rm(pidFileIn(data), { force: true })
}

/** True if the file refers to a server that does not run in this container. */
export async function hasStalePid(data: string): Promise<boolean> {
  // A starting server may not have written its id yet.
  const isWritten = parsePostmaster(await read(pidFileIn(data))) !== undefined
  return isWritten && !(await readPostmaster(data))
}

/**
 * Parses the lines of `postmaster.pid`: process id, data directory, start time, port, socket directory,
 * listen address, shared memory key and state (src/include/utils/pidfile.h). The last ones are written during
 * the start.
 */
export function parsePostmaster(text: string): Postmaster | undefined {
  const lines = text.split('\n').map((line) => line.trim())
  const pid = Number(lines[0])
  if (!Number.isInteger(pid) || pid <= 0) return undefined
  const state = lines[7] === 'ready' || lines[7] === 'stopping' ? lines[7] : 'starting'
  return { pid, port: Number(lines[3] ?? 0), state }
}

/**
 * Returns true if the process is certainly not the server in `data`: another program, or a Postgres with
 * another working directory. Directories are compared by inode, since several paths can lead to one. If the
 * working directory is hidden, the process's user is compared instead: Postgres runs only as the owner of its
 * data.
 */
async function isOtherProcess(pid: number, data: string): Promise<boolean> {
  const program = await processName(pid)
  if (program !== undefined && !program.includes('postgres')) return true
  const directory = await ifExists(stat(data, { bigint: true }))
  if (!directory) return true
  const worksThere = await hasWorkingDir(pid, directory)
  return worksThere === undefined ? isOfOtherUser(pid, Number(directory.uid)) : !worksThere
}

async function read(path: string): Promise<string> {
  return (await ifExists(readFile(path, 'utf8'))) ?? ''
}
