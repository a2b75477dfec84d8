// Records with strace how running processes read, write and flush.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { until } from '../../support/wait.ts'
import { temporaryDirectory } from '../everyday/stage.ts'

export interface SystemCall {
  readonly act: 'read' | 'write' | 'flush'
  /** A path, or a connection as `TCP:[own address->other address]`. */
  readonly file: string
  /** The first `dataBytesMax` bytes of a single buffer with binary data. Otherwise it is empty. */
  readonly data: Buffer
}

const acts: Readonly<Record<string, SystemCall['act']>> = {
  read: 'read',
  recvfrom: 'read',
  write: 'write',
  writev: 'write',
  sendto: 'write',
  pwrite64: 'write',
  fsync: 'flush',
  fdatasync: 'flush',
}

/** This is enough for dozens of notifications in one read. */
const dataBytesMax = 4096

/**
 * Returns the successful calls during `work`, in order for each thread.
 * @returns  undefined, without a call of `work`, if the system forbids tracing
 */
export async function traceCalls<T>(
  strace: string,
  pids: readonly number[],
  work: () => Promise<T>,
): Promise<{ calls: SystemCall[]; result: T } | undefined> {
  await using releases = new AsyncDisposableStack()
  const dir = await temporaryDirectory(releases)
  const format = ['-ff', '-yy', '-x', '-s', String(dataBytesMax), '-o', join(dir, 'thread')]
  const args = [...format, '-e', `trace=${Object.keys(acts).join()}`, '-p', pids.join()]
  const tracer = spawn(strace, args, { stdio: ['ignore', 'ignore', 'pipe'] })
  const ended = once(tracer, 'close')
  const stop = async () => {
    tracer.kill('SIGINT')
    await ended
  }
  releases.defer(stop)
  let printed = ''
  tracer.stderr.setEncoding('utf8').on('data', (text: string) => {
    printed += text
  })
  // strace logs each process when it has attached to it, or has failed to.
  await until(() => tracer.exitCode !== null || pids.every((pid) => printed.includes(String(pid))))
  if (!printed.includes('attached')) return undefined
  const result = await work()
  await stop()
  const texts = await Promise.all((await readdir(dir)).map((name) => readFile(join(dir, name), 'latin1')))
  return { calls: texts.flatMap(parseCalls), result }
}

export function parseCalls(text: string): SystemCall[] {
  const lines = text.matchAll(/^(\w+)\(\d+<(.+?)>[,)](?: "((?:\\x\w\w)+)")?.* = \d+$/gm)
  return [...lines].map(([, name = '', file = '', hex = '']) => ({
    act: acts[name] as SystemCall['act'],
    file,
    data: Buffer.from(hex.replaceAll('\\x', ''), 'hex'),
  }))
}
