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
  const fields = await statOf(pid)
  const status = await readFile(`/proc/${pid}/status`, 'utf8')
  return {
    cpuMs: (Number(fields[11]) + Number(fields[12])) * msPerTick,
    residentBytes: Number(/^VmRSS:\s+(\d+) kB$/m.exec(status)?.[1]) * 1024,
  }
}

export interface Memory {
  /** The proportional set size, in which processes divide the pages that they share. */
  readonly pssMb: number
  /** The part of it that the kernel cannot drop: all but the pages of files. */
  readonly anonymousMb: number
}

/** Sums up a process and its children. */
export async function memoryOf(pid: number): Promise<Memory> {
  const family = [pid, ...(await childrenOf(pid))]
  const texts = await Promise.all(
    family.map((member) => readFile(`/proc/${member}/smaps_rollup`, 'utf8').catch(() => '')),
  )
  const mbOf = (name: string) =>
    texts.reduce((sum, text) => sum + Number(new RegExp(`^${name}: +(\\d+)`, 'm').exec(text)?.[1] ?? 0), 0) /
    1024
  return { pssMb: mbOf('Pss'), anonymousMb: mbOf('Pss') - mbOf('Pss_File') }
}

/** User and system time of the child processes that have ended. */
export async function childrenCpuMs(pid: number): Promise<number> {
  const fields = await statOf(pid)
  return (Number(fields[13]) + Number(fields[14])) * msPerTick
}

export async function hasChild(pid: number): Promise<boolean> {
  return (await childrenOf(pid)).length > 0
}

export async function childrenOf(pid: number): Promise<number[]> {
  const pids = (await readdir('/proc')).map(Number).filter(Number.isInteger)
  const stats = await Promise.all(pids.map((other) => statOf(other).catch(() => [])))
  return pids.filter((_, i) => Number(stats[i]?.[1]) === pid)
}

/** User and system time of a process and of its children, whether these run or have ended. */
export async function processTreeCpuMs(pid: number): Promise<number> {
  const family = [pid, ...(await childrenOf(pid))]
  const running = await Promise.all(family.map((member) => threadsCpuMs(member).catch(() => 0)))
  return running.reduce((sum, ms) => sum + ms, await childrenCpuMs(pid))
}

/** The fields follow the program's name, which is in parentheses and may contain spaces. */
async function statOf(pid: number): Promise<string[]> {
  const stat = await readFile(`/proc/${pid}/stat`, 'utf8')
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ')
}

/** User and system time of all threads. It is finer than `usageOf`. */
export async function threadsCpuMs(pid: number): Promise<number> {
  const threads = await readdir(`/proc/${pid}/task`)
  // The first of three numbers is the CPU time in nanoseconds.
  const times = threads.map(async (thread) => {
    const text = await readFile(`/proc/${pid}/task/${thread}/schedstat`, 'utf8').catch(() => '0')
    return Number(text.split(' ')[0]) / 1e6
  })
  return (await Promise.all(times)).reduce((sum, ms) => sum + ms, 0)
}
