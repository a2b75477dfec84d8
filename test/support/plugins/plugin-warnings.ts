// The warnings that a write of a plugin for routes gets.
import { systemClock } from '../../../src/base/clock.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { describeWarning, findWarnings } from '../../../src/model/checks/warnings.ts'
import type { ShippedPlugin } from '../../../src/plugins/api/shipped.ts'

export function pluginWarnings({ schema }: ShippedPlugin, config: JsonObject): string[] {
  return findWarnings(schema?.fields ?? {}, { config }, systemClock.now()).map(describeWarning)
}
