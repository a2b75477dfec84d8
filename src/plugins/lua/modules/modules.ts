// The modules that `require` finds, besides the standard library and the modules for the schemas of plugins.
import type { LuaLibrary } from '../runtime/library.ts'
import { cjsonModules } from './cjson.ts'
import { ffiZlib } from './gzip.ts'
import { jwtParser } from './jwt-parser.ts'
import { kongTools } from './kong-tools.ts'
import { socketModules } from './lua-socket.ts'
import { mimeType } from './mime-type.ts'
import type { ModuleContext } from './module-context.ts'
import { cipherModules } from './resty-ciphers.ts'
import { restyCookie } from './resty-cookie.ts'
import { digestModules } from './resty-digests.ts'
import { restyHttp } from './resty-http.ts'
import { restyJwtModules } from './resty-jwt.ts'
import { restyKdf } from './resty-kdf.ts'
import { keyModules } from './resty-keys.ts'
import { restyLrucache } from './resty-lrucache.ts'
import { restyRedis } from './resty-redis.ts'
import { restyTemplate } from './resty-template.ts'
import { socketUrl } from './socket-url.ts'
import { stringBuffer } from './string-buffer.ts'

const inspect: LuaLibrary<unknown> = {
  name: 'inspect',
  kind: 'module',
  replaceable: true,
  names: ['inspect'],
  source: new URL('./inspect.lua', import.meta.url),
}

export const luaModules: readonly LuaLibrary<ModuleContext>[] = [
  ...cjsonModules,
  inspect,
  jwtParser,
  ...kongTools,
  mimeType,
  restyHttp,
  restyLrucache,
  socketUrl,
  ...socketModules,
  stringBuffer,
  ffiZlib,
  restyKdf,
  restyRedis,
  restyCookie,
  restyTemplate,
  ...restyJwtModules,
  ...digestModules,
  ...cipherModules,
  ...keyModules,
]
