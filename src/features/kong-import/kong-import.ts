// The import from Kong's tables at startup, and the warning if they change later (DESIGN.md).

import { defineFeature } from '../../node/steps/feature.ts'
import type { FeaturePart } from '../../node/steps/feature-part.ts'
import { importIfDue, reportKongTables } from './kong-tables.ts'
import { KongWatcher } from './kong-watcher.ts'

export const kongImport = defineFeature(({ options, setup, services, lifecycle, datastore }): FeaturePart => {
  const { database } = datastore
  if (!database) return {}
  const watcher = new KongWatcher({ database, config: setup.config, plugins: () => setup.plugins, services })
  return {
    async prepare() {
      const importing = {
        plugins: setup.plugins,
        services,
        report: options.report,
        signal: lifecycle.interruption,
      }
      watcher.setWarning(await importIfDue(database, setup.config, importing))
      await reportKongTables(database, importing)
    },
    start: () => lifecycle.resources.use('kong watcher', watcher.loop).start(),
    problems: () => watcher.problems,
  }
})
