// `os.getenv`. The environment has the node's secrets, so only plugins that the operator has installed can
// read it.
import { isKeyringVariable } from '../../../model/secrets/vault-values.ts'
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
      const variable = toText(stringArgument(name, 1, 'getenv'))
      // A snippet gets here too, if it replaces a function that a plugin calls.
      const value = modules && !isKeyringVariable(variable) && process.env[variable]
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
