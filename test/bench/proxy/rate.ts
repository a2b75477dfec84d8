// A client that asks at a fixed rate, in a process of its own (open-loop.ts).
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { OpenLoopPlan, OpenLoopResult } from './open-loop.ts'

/** Half a million requests. */
const outputBytesMax = 32 * 1024 * 1024

/**
 * @param prefix  put before the client's own command: what pins it to a core
 * @param until   ends it before the time of the plan
 */
export async function askAtRate(
  plan: OpenLoopPlan,
  prefix: readonly string[] = [],
  until?: Promise<unknown>,
): Promise<OpenLoopResult> {
  const script = join(import.meta.dirname, 'open-loop.ts')
  const [program = '', ...args] = [...prefix, process.execPath, script, JSON.stringify(plan)]
  const asking = promisify(execFile)(program, args, { maxBuffer: outputBytesMax })
  const stop = () => asking.child.stdin?.end('stop')
  void until?.then(stop, stop)
  return JSON.parse((await asking).stdout) as OpenLoopResult
}
