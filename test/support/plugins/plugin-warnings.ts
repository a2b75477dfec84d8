// Returns the warnings that the Admin API gives when a plugin for routes is written.
import { systemClock } from '../../../src/base/clock.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { describeWarning, findWarnings } from '../../../src/model/checks/warnings.ts'
import type { ShippedPlugin } from '../../../src/plugins/api/shipped.ts'

export function pluginWarnings({ schema }: ShippedPlugin, config: JsonObject): string[] {
  return findWarnings(schema?.fields ?? {}, { config }, systemClock.now()).map(describeWarning)
}
