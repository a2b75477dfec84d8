// Base class of the commands behind `kong config db_…`. Start scripts call them before a node runs, so they
// cannot use the Admin API as `troop config apply` does.

import { NodeClient } from '../../node/host/node-client.ts'
import { type Config, loadConfig } from '../../settings/config.ts'
import type { DatastoreSchema } from '../schema.ts'
import { TroopCommand } from '../troop-command.ts'

export abstract class DatastoreCommand extends TroopCommand {
  static override hidden = true

  /**
   * A running node may have been started with a `kong.conf` that selects another datastore, so the variables
   * that it was started with are applied.
   */
  protected async withDatastore<T>(use: (schema: DatastoreSchema, config: Config) => Promise<T>): Promise<T> {
    const node = await NodeClient.findHere((await loadConfig()).config.working_dir)
    const status = await node?.withConnection((client) => client.status())
    Object.assign(process.env, { ...status?.variables, ...process.env })
    const loaded = await loadConfig()
    const { withSchema } = await import('../schema.ts')
    return withSchema(loaded, (schema) => use(schema, loaded.config))
  }
}
