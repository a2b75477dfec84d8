// The modules that `require` finds, besides those of the standard library and those for the schemas of plugins.
import type { LuaLibrary } from '../runtime/library.ts'
import { cjsonModules } from './cjson.ts'
import type { ModuleContext } from './module-context.ts'

export const luaModules: readonly LuaLibrary<ModuleContext>[] = [...cjsonModules]
