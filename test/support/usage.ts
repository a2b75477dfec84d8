// Reads CPU time and memory of a process on Linux.
import { readdir, readFile } from 'node:fs/promises'

export interface Usage {
  /** User and system time of all threads since the start. */
  readonly cpuMs: number
  readonly residentBytes: number
}

/** proc_pid_stat(5) has times in 1/100 s, independently of the kernel's own clock. */
const msPerTick = 10

export async function usageOf(pid: number): Promise<Usage> {
  const stat = await readFile(`/proc/${pid}/stat`, 'utf8')
  // The fields follow the program's name, which is in parentheses and may contain blanks.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  const status = await readFile(`/proc/${pid}/status`, 'utf8')
  return {
    cpuMs: (Number(fields[11]) + Number(fields[12])) * msPerTick,
    residentBytes: Number(/^VmRSS:\s+(\d+) kB$/m.exec(status)?.[1]) * 1024,
  }
}

/** User and system time of all threads except the main one. */
export function othersCpuMs(pid: number): Promise<number> {
  return threadsCpuMs(pid, (thread) => thread !== String(pid))
}

/**
 * User and system time of the threads that `isCounted` chooses by id; by default of all. It is finer than
 * `usageOf`.
 */
export async function threadsCpuMs(pid: number, isCounted = (_thread: string) => true): Promise<number> {
  const threads = (await readdir(`/proc/${pid}/task`)).filter(isCounted)
  // The first of three numbers is the CPU time in nanoseconds.
  const times = threads.map(async (thread) => {
    const text = await readFile(`/proc/${pid}/task/${thread}/schedstat`, 'utf8').catch(() => '0')
    return Number(text.split(' ')[0]) / 1e6
  })
  return (await Promise.all(times)).reduce((sum, ms) => sum + ms, 0)
}
