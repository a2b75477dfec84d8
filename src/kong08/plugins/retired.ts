// A plugin of Kong 0.8 whose service no longer exists. Its configurations stay valid; it sends nothing and
// logs a warning.

import type { PluginTraits } from '../../model/plugin-traits.ts'
import type { TableFields } from '../../model/tables/define.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'
import { defineShippedPlugin } from '../../plugins/api/shipped.ts'

export interface Retired {
  readonly name: string
  readonly priority: number
  readonly traits?: PluginTraits
  /** Name of the service. */
  readonly service: string
  readonly config: TableFields
}

export function retiredPlugin({ service, ...definition }: Retired): Plugin {
  return defineShippedPlugin({
    ...definition,
    open({ logger }) {
      let isLogged = false
      return {
        log() {
          if (!isLogged) logger.warn('nothing is sent: the service is retired', { service })
          isLogged = true
        },
      }
    },
  })
}
