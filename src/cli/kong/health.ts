// `kong health`: checks whether the node is serving.
import { resolve } from 'node:path'
import { systemClock } from '../../base/clock.ts'
import { isServing } from '../../node/control/readiness.ts'
import { workingDirAt } from '../../node/host/working-dir.ts'
import { NotRunning, NotServing } from '../errors.ts'

/**
 * @returns  the node's working directory
 * @throws {NotRunning} {NotServing} {ControlAway}
 */
export async function requireHealthy(): Promise<string> {
  let dir = ''
  for await (dir of workingDirs()) {
    const serves = await isServing(workingDirAt(dir).controlFile, systemClock)
    if (serves === true) return dir
    if (serves === false) throw new NotServing(dir)
  }
  throw new NotRunning(dir, '--prefix')
}

/**
 * Reading the settings costs more than the rest of the check, so the directory from the environment is tried
 * first.
 */
async function* workingDirs(): AsyncGenerator<string> {
  const named = process.env.TROOP_WORKING_DIR || process.env.KONG_PREFIX
  if (named) yield resolve(named)
  const { loadForRunningNode } = await import('../running-settings.ts')
  yield (await loadForRunningNode()).config.working_dir
}
