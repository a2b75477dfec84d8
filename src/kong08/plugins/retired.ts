// A plugin of Kong 0.8 whose service no longer exists. Its configurations stay valid; it sends nothing and
// logs a warning.

import type { TableFields } from '../../model/tables/define.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'
import { defineShippedPlugin } from '../../plugins/api/shipped.ts'

export interface Retired {
  readonly name: string
  readonly priority: number
  /** Name of the service. */
  readonly service: string
  readonly config: TableFields
}

export function retiredPlugin({ name, priority, service, config }: Retired): Plugin {
  return defineShippedPlugin({
    name,
    priority,
    config,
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
