// `os.getenv`. The environment has the node's secrets, so only plugins that the operator has installed can
// read it.
import type { LuaLibrary } from '../runtime/library.ts'
import { stringArgument } from '../runtime/values.ts'
import { toBytes, toText } from '../strings.ts'
import type { PdkContext } from './context.ts'

export const environment: LuaLibrary<PdkContext> = {
  name: 'os',
  kind: 'global',
  names: ['getenv'],
  internals: {
    getenv({ modules }, name) {
      const value = modules && process.env[toText(stringArgument(name, 1, 'getenv'))]
      return typeof value === 'string' ? toBytes(value) : undefined
    },
  },
  source: `local M, host = ...
setmetatable(M, {
  __index = function(_, name)
    if name == 'getenv' and host.is_installed() then return host.getenv end
  end,
})`,
}
