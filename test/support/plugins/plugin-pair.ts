// Two plugins, called one after the other, whose phases a test can replace at any time.
import { definePlugin, type Phases, type Plugin } from '../../../src/plugins/api/plugin.ts'

/** Returns the plugins `first` and `second`, which call the current phases. */
export function pluginPair(first: () => Phases, second: () => Phases): Plugin[] {
  const phases = (which: () => Phases): Phases => ({
    access: (...args) => which().access?.(...args),
    headers: (...args) => which().headers?.(...args),
  })
  return [
    definePlugin({ name: 'first', priority: 951, phases: phases(first) }),
    definePlugin({ name: 'second', priority: 700, phases: phases(second) }),
  ]
}
