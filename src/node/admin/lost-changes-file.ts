// Writes lost changes to a file in the working directory, in the form of `GET /cluster/events` and without secrets.
import { readdir, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { systemClock } from '../../base/clock.ts'
import type { Plugin } from '../../plugin-api/plugin.ts'
import type { LostChangesDeps } from '../agent/lost-changes.ts'
import type { WorkingDir } from '../host/working-dir.ts'
import { gatewayPluginOptions } from './admin-apis.ts'

/** A report can have tens of megabytes, and a datastore that is restored every night causes one each time. */
const filesKept = 20

const reportName = /^lost-changes-.+Z\.json$/

export function lostChangesFile(dir: WorkingDir, plugins: () => readonly Plugin[]): LostChangesDeps['save'] {
  return async ({ changes, unknownUntil }) => {
    const { redaction } = gatewayPluginOptions(plugins())
    const time = new Date(systemClock.now()).toISOString().replaceAll(':', '')
    const file = join(dirname(dir.logFile), `lost-changes-${time}.json`)
    const report = { unknown_until: unknownUntil, changes: changes.map((change) => redaction.show(change)) }
    await writeFile(file, `${JSON.stringify(report, null, 2)}\n`, { mode: 0o600, flush: true })
    // The report is saved, whatever becomes of the old ones.
    await removeOldReports(dirname(file)).catch(() => undefined)
    return file
  }
}

/** The names sort by time. */
async function removeOldReports(folder: string): Promise<void> {
  const names = (await readdir(folder)).filter((name) => reportName.test(name)).sort()
  for (const name of names.slice(0, -filesKept)) await rm(join(folder, name))
}
