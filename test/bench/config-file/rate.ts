// A client that sends requests at a fixed rate, in a process of its own (open-loop.ts).
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { OpenLoopPlan, OpenLoopResult } from './open-loop.ts'

/** Half a million requests. */
const outputBytesMax = 32 * 1024 * 1024

/** @param until  ends the load before its planned duration is over */
export async function sendAtRate(plan: OpenLoopPlan, until?: Promise<unknown>): Promise<OpenLoopResult> {
  const args = [join(import.meta.dirname, 'open-loop.ts'), JSON.stringify(plan)]
  const asking = promisify(execFile)(process.execPath, args, { maxBuffer: outputBytesMax })
  const stop = () => asking.child.stdin?.end('stop')
  void until?.then(stop, stop)
  return JSON.parse((await asking).stdout) as OpenLoopResult
}
