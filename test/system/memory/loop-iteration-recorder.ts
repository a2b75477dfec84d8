// Records the longest event loop iteration in a node's threads. It measures CPU time, which excludes
// waiting for a core. The loop delay metric has too few samples to catch every long iteration.
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** This is JavaScript, because TypeScript would add a compiler to the memory of each thread. */
const recorder = `
  import { appendFileSync } from 'node:fs'
  import { isMainThread, threadName } from 'node:worker_threads'
  const readMs = () => Object.values(process.threadCpuUsage()).reduce((sum, us) => sum + us / 1000, 0)
  let lastMs = readMs()
  setInterval(() => {
    const ms = Math.round(readMs() - lastMs)
    lastMs = readMs()
    const thread = isMainThread ? 'agent' : threadName.includes('yaml') ? 'yaml' : 'worker'
    if (ms >= 10) appendFileSync(new URL('turns', import.meta.url), thread + ' ' + ms + '\\n')
  }, 5).unref()`

export class LoopIterationRecorder {
  readonly #dir: string
  #offset = 0

  private constructor(dir: string) {
    this.#dir = dir
  }

  static async make(releases: AsyncDisposableStack): Promise<LoopIterationRecorder> {
    const dir = await mkdtemp(join(tmpdir(), 'troop-turns-'))
    releases.defer(() => rm(dir, { recursive: true }))
    await writeFile(join(dir, 'recorder.mjs'), recorder)
    await writeFile(join(dir, 'turns'), '')
    return new LoopIterationRecorder(dir)
  }

  /** The environment variables that make a node record its iterations. */
  get env(): Record<string, string> {
    return { NODE_OPTIONS: `--import=${join(this.#dir, 'recorder.mjs')}` }
  }

  /** Returns the longest iterations since the last call. Those below 10 ms count as 0. */
  async take(): Promise<{ workerMs: number; agentMs: number }> {
    const text = (await readFile(join(this.#dir, 'turns'), 'utf8')).slice(this.#offset)
    this.#offset += text.length
    const longest = (thread: string) =>
      Math.max(0, ...(text.match(new RegExp(`(?<=^${thread} )\\d+`, 'gm')) ?? []).map(Number))
    return { workerMs: longest('worker'), agentMs: longest('agent') }
  }
}
