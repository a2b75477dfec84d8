// The light followers (minimal data planes, see light-follower.ts) of a benchmark, spread over a few
// processes.
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { stringify } from 'yaml'
import type { JsonObject } from '../../../src/base/json.ts'

/** The followers of one process wait for each other, as those on separate machines would not. */
const followersPerProcess = 250

export class Crowd {
  readonly #children: ChildProcess[] = []

  get pids(): number[] {
    return this.#children.map(({ pid }) => pid as number)
  }

  /**
   * Starts the processes, but no follower yet.
   * @param dir  gets the configuration file
   */
  async load(size: number, settings: JsonObject, dir: string): Promise<void> {
    const path = join(dir, 'followers.yml')
    await writeFile(path, stringify(settings))
    for (let left = size; left > 0; left -= followersPerProcess) {
      const args = [path, String(Math.min(left, followersPerProcess))]
      this.#children.push(fork(join(import.meta.dirname, 'crowd-process.ts'), args))
    }
    await Promise.all(this.#children.map(nextReport))
  }

  /** Resolves when all followers have registered and loaded. */
  async start(): Promise<void> {
    for (const child of this.#children) child.send('start')
    await Promise.all(this.#children.map(nextReport))
  }

  async stop(): Promise<void> {
    await Promise.all(this.#children.map((child) => child.kill('SIGKILL') && once(child, 'exit')))
  }
}

function nextReport(child: ChildProcess): Promise<unknown> {
  return new Promise((resolve, reject) => {
    child.once('message', resolve)
    child.once('exit', (code) => reject(new Error(`a process of light followers ended with ${code}`)))
  })
}
