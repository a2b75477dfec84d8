// A plugin of Kong 0.8 whose service no longer exists. Its configurations stay valid; it sends nothing and logs a
// warning.

import type { Plugin } from '../../plugin-api/plugin.ts'
import { defineShippedPlugin } from '../../plugin-api/shipped.ts'
import type { TableFields } from '../../tables/define.ts'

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
