// Information about processes and threads of this machine, from signal 0 and on Linux from /proc (proc(5)).
// Undefined means unknown: without /proc, or without permission.

import {
  type BigIntStats,
  existsSync,
  openSync,
  readFileSync,
  readlinkSync,
  readSync,
  writeFileSync,
} from 'node:fs'
import { lstat, readdir, readFile, readlink, stat } from 'node:fs/promises'
import { codeOf } from '../errors.ts'
import { once } from '../packages.ts'

/** True for processes of all users, false for zombies. */
export async function isRunning(pid: number): Promise<boolean> {
  // The signal comes last, because a zombie that has just been reaped has no state.
  return !/^[ZX]/.test((await statusOf(pid))?.state ?? '') && exists(pid)
}

/** For example `postgres`; cut at 15 bytes. */
export async function processName(pid: number): Promise<string | undefined> {
  return (await statusOf(pid))?.program
}

/** True if the process certainly runs as another user than `uid`. */
export async function isOfOtherUser(pid: number, uid: number): Promise<boolean> {
  const status = await ifVisible(() => readFile(`/proc/${pid}/status`, 'utf8'))
  const uids = /^Uid:\s+(.+)$/m.exec(status ?? '')?.[1]?.split(/\s+/)
  if (uids) return !uids.includes(String(uid))
  // Without /proc, a signal still distinguishes this user's processes from those of others.
  return uid === process.geteuid?.() && signalError(pid) === 'EPERM'
}

/** Returns the id of the process that listens on a TCP port. */
export async function listeningProcess(port: number): Promise<number | undefined> {
  const tables = ['tcp', 'tcp6'].map((name) => ifVisible(() => readFile(`/proc/net/${name}`, 'utf8')))
  const lines = (await Promise.all(tables)).flatMap((table) => table?.split('\n') ?? [])
  const sockets = lines.flatMap((line) => {
    const [, local = '', , state, , , , , , inode] = line.trim().split(/\s+/)
    const isListening = state === '0A' && Number.parseInt(local.split(':')[1] ?? '', 16) === port
    return isListening ? `socket:[${inode}]` : []
  })
  for (const pid of sockets.length > 0 ? await visiblePids() : []) {
    for (const descriptor of (await ifVisible(() => readdir(`/proc/${pid}/fd`))) ?? []) {
      const target = await ifVisible(() => readlink(`/proc/${pid}/fd/${descriptor}`))
      if (target && sockets.includes(target)) return pid
    }
  }
  return undefined
}

/** Compares the directories, not their paths. */
export async function hasWorkingDir(pid: number, directory: BigIntStats): Promise<boolean | undefined> {
  const found = await ifVisible(() => stat(`/proc/${pid}/cwd`, { bigint: true }))
  return found && sameFile(found, directory)
}

/** Whether the process has one of the files open for writing. */
export async function hasOpenForWriting(
  pid: number,
  ...files: readonly BigIntStats[]
): Promise<boolean | undefined> {
  const descriptors = (await ifVisible(() => readdir(`/proc/${pid}/fd`))) ?? []
  let isVisible = false
  for (const descriptor of descriptors) {
    const path = `/proc/${pid}/fd/${descriptor}`
    const opened = await ifVisible(() => stat(path, { bigint: true }))
    isVisible ||= opened !== undefined
    // The permissions of the link show the open mode.
    const isOneOfThem = opened !== undefined && files.some((file) => sameFile(opened, file))
    if (isOneOfThem && (((await ifVisible(() => lstat(path)))?.mode ?? 0) & 0o200) !== 0) return true
  }
  // If the process has more capabilities, the list of descriptors is visible, but not their targets.
  return isVisible ? false : undefined
}

/** Returns a process that has one of the files open for writing. */
export async function findWriter(...files: readonly BigIntStats[]): Promise<number | undefined> {
  for (const pid of await visiblePids()) if (await hasOpenForWriting(pid, ...files)) return pid
  return undefined
}

async function visiblePids(): Promise<number[]> {
  const names = (await ifVisible(() => readdir('/proc'))) ?? []
  return names.filter((name) => /^\d+$/.test(name)).map(Number)
}

/** Needs bigints: overlay file systems use the upper bits of inode numbers. */
export function sameFile(a: BigIntStats, b: BigIntStats): boolean {
  return a.ino === b.ino && a.dev === b.dev
}

/** False once the file at `path` has been deleted or replaced. */
export async function isAt(path: string, file: BigIntStats): Promise<boolean> {
  const there = await stat(path, { bigint: true }).catch(() => undefined)
  return there !== undefined && sameFile(there, file)
}

/** Totals since the thread's start. */
export interface ThreadTimes {
  readonly ranMs: number
  /** Runnable, but without a CPU. */
  readonly queuedMs: number
}

/** Name of the calling thread for `threadTimes`. */
export function currentThread(): string | undefined {
  try {
    return readlinkSync('/proc/thread-self')
  } catch {
    return undefined
  }
}

/** Synchronous, which takes a few microseconds. Asynchronous reads would wait for busy pool threads. */
export function threadTimes(thread: string): ThreadTimes | undefined {
  try {
    const [ran, queued] = readFileSync(`/proc/${thread}/schedstat`, 'utf8').split(' ')
    return { ranMs: Number(ran) / 1e6, queuedMs: Number(queued) / 1e6 }
  } catch {
    return undefined
  }
}

/** The file stays open, so that it can still be read when no descriptor is left. */
const openStatus = once(() =>
  existsSync('/proc/self/status') ? openSync('/proc/self/status', 'r') : undefined,
)

/** Returns the memory of this process that no file backs. Without /proc, it returns all resident memory. */
export function anonymousBytes(): number {
  const fd = openStatus()
  const status = Buffer.allocUnsafe(4000)
  const text = fd === undefined ? '' : status.toString('latin1', 0, readSync(fd, status, { position: 0 }))
  return anonymousBytesIn(text) ?? process.memoryUsage.rss()
}

/** Like `anonymousBytes`, for another process. Returns undefined once that process begins to exit. */
export function anonymousBytesOf(pid: number): number | undefined {
  try {
    return anonymousBytesIn(readFileSync(`/proc/${pid}/status`, 'latin1'))
  } catch {
    return undefined
  }
}

function anonymousBytesIn(status: string): number | undefined {
  const [, kB] = /^RssAnon:\s+(\d+)/m.exec(status) ?? []
  return kB === undefined ? undefined : Number(kB) * 1024
}

/** Makes Linux kill this process before any other when the memory runs out, see proc_pid_oom_score_adj(5). */
export function offerToOomKiller(): void {
  try {
    writeFileSync('/proc/self/oom_score_adj', '1000')
  } catch {
    // Other systems lack the file.
  }
}

/** Signals a process, or a group by its negative id. Ignores processes that have ended. */
export function sendSignal(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal)
  } catch (error) {
    if (codeOf(error) !== 'ESRCH') throw error
  }
}

/** EPERM means that the process belongs to another user. */
function exists(pid: number): boolean {
  return [undefined, 'EPERM'].includes(signalError(pid))
}

function signalError(pid: number): string | undefined {
  try {
    process.kill(pid, 0)
    return undefined
  } catch (error) {
    return codeOf(error)
  }
}

/** `/proc/<pid>/stat` is `<pid> (<program>) <state> …`. The program's name may contain any character. */
async function statusOf(pid: number): Promise<{ program: string; state: string } | undefined> {
  const text = (await ifVisible(() => readFile(`/proc/${pid}/stat`, 'utf8'))) ?? ''
  const [, program, state] = /^\d+ \((.*)\) (\S)/s.exec(text) ?? []
  return program !== undefined && state !== undefined ? { program, state } : undefined
}

async function ifVisible<T>(read: () => Promise<T>): Promise<T | undefined> {
  try {
    return await read()
  } catch (error) {
    if (['ENOENT', 'ESRCH', 'EACCES', 'EPERM'].includes(codeOf(error) ?? '')) return undefined
    throw error
  }
}
