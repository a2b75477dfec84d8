// Everything that Lua can use besides its standard library. The runtime, the compatibility check and the
// manual generator read this list.
import { kongQueue } from './background/kong-queue.ts'
import { luaModules } from './modules/modules.ts'
import { penlightModules } from './modules/penlight.ts'
import type { PdkContext } from './pdk/context.ts'
import { pdkLibraries } from './pdk/pdk.ts'
import { kongModules } from './plugins/kong-modules.ts'
import { kongSandbox } from './plugins/kong-sandbox.ts'
import type { LuaLibrary } from './runtime/library.ts'

export const luaLibraries: readonly LuaLibrary<PdkContext>[] = [
  ...pdkLibraries,
  ...luaModules,
  ...kongModules,
  ...penlightModules,
  kongQueue,
  kongSandbox,
]
