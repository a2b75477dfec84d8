// The module `kong.tools.gzip`.
import { gunzipSync, gzipSync } from 'node:zlib'
import { defaultBounds } from '../runtime/budget.ts'
import { LuaError } from '../runtime/errors.ts'
import { type LuaLibrary, results } from '../runtime/library.ts'
import { stringArgument } from '../runtime/values.ts'
import type { ModuleContext } from './module-context.ts'

export const gzip: LuaLibrary<ModuleContext> = {
  name: 'kong.tools.gzip',
  kind: 'module',
  functions: {
    deflate_gzip: (_, text) => gzipSync(Buffer.from(stringArgument(text, 1, 'deflate_gzip'), 'latin1')),
    inflate_gzip({ host }, text) {
      const bytes = Buffer.from(stringArgument(text, 1, 'inflate_gzip'), 'latin1')
      const maxOutputLength = host.lua?.heldBytesMax ?? defaultBounds.memoryBytes
      try {
        return gunzipSync(bytes, { maxOutputLength })
      } catch (error) {
        if (!(error instanceof RangeError)) return results(undefined, 'INFLATE: data error')
        // This ends the call, since a guard may let a body pass that it cannot read.
        throw new LuaError(
          `Lua cannot inflate more than ${maxOutputLength} bytes (proxy.held_body_max)`,
          undefined,
          'memory',
        )
      }
    },
  },
}
