// The options for a node's local copy (its copy of all rows on disk) and for starting from it, from the
// node's settings and its working directory.
import { memoize } from '../../base/memoize.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'
import type { Config } from '../../settings/config.ts'
import { copyQueueBytes } from '../../settings/memory-plan.ts'
import { applicantOf, fingerprintOf, modeOf } from '../host/applicant.ts'
import type { CopyFolder } from '../host/copy-folder.ts'
import type { AgentOptions } from './agent.ts'

/** @param plugins  returns the plugins of the last reload */
export function copyOptions(
  folder: CopyFolder | undefined,
  config: Config,
  datastore: { readonly description: string },
  plugins: () => readonly Plugin[],
): Pick<AgentOptions, 'copy' | 'resumption'> {
  if (!folder) return {}
  const describerOf = (description: string) => ({
    description,
    describe: memoize((loaded: readonly Plugin[]) => fingerprintOf(config, description, loaded)),
  })
  let describer = describerOf(datastore.description)
  return {
    copy: { storage: folder.storage, queueBytesMax: copyQueueBytes() },
    resumption: {
      receipts: folder.receipts,
      mode: modeOf(config),
      isDataPlane: config.role === 'data_plane',
      self: () => applicantOf(config),
      /**
       * The fingerprint that must match for a local copy to be reused: role, datastore and custom plugins.
       */
      circumstances() {
        if (describer.description !== datastore.description) describer = describerOf(datastore.description)
        return describer.describe(plugins())
      },
    },
  }
}
