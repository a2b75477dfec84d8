// The modules `kong.tools.gzip` and `ffi-zlib`.
import { deflateRawSync, deflateSync, gunzipSync, gzipSync, inflateRawSync, unzipSync } from 'node:zlib'
import { defaultBounds } from '../runtime/budget.ts'
import { LuaError } from '../runtime/errors.ts'
import { type HostResult, type LuaLibrary, results } from '../runtime/library.ts'
import { stringArgument } from '../runtime/values.ts'
import type { ModuleContext, ModuleHost } from './module-context.ts'

export const gzip: LuaLibrary<ModuleContext> = {
  name: 'kong.tools.gzip',
  kind: 'module',
  functions: {
    deflate_gzip: (_, text) => gzipSync(Buffer.from(stringArgument(text, 1, 'deflate_gzip'), 'latin1')),
    inflate_gzip: ({ host }, text) => inflate(gunzipSync, stringArgument(text, 1, 'inflate_gzip'), host),
  },
}

/** zlib's `windowBits` also chooses the format: raw below 0, zlib's own up to 15, and gzip above. */
export const ffiZlib: LuaLibrary<ModuleContext> = {
  name: 'ffi-zlib',
  kind: 'module',
  replaceable: true,
  names: ['deflateGzip', 'inflateGzip'],
  internals: {
    deflate(_, text, windowBits = 31) {
      const bytes = Buffer.from(String(text), 'latin1')
      if (Number(windowBits) < 0) return deflateRawSync(bytes)
      return Number(windowBits) > 15 ? gzipSync(bytes) : deflateSync(bytes)
    },
    inflate: ({ host }, text, windowBits) =>
      inflate(Number(windowBits) < 0 ? inflateRawSync : unzipSync, String(text), host),
  },
  source: `
local M, host = ...

local function transform(code, read, write, size, window_bits)
  local chunks = {}
  for chunk in function() return read(size or 16384) end do chunks[#chunks + 1] = chunk end
  local output, err = code(table.concat(chunks), window_bits)
  if output then err = select(2, write(output)) end
  return not err, err
end

function M.inflateGzip(...) return transform(host.inflate, ...) end
function M.deflateGzip(read, write, size, options)
  return transform(host.deflate, read, write, size, options and options.windowBits)
end
`,
}

function inflate(decode: typeof gunzipSync, text: string, host: ModuleHost): HostResult {
  const maxOutputLength = host.lua?.heldBytesMax ?? defaultBounds.memoryBytes
  try {
    return decode(Buffer.from(text, 'latin1'), { maxOutputLength })
  } catch (error) {
    if (!(error instanceof RangeError)) return results(undefined, 'INFLATE: data error')
    // This aborts the Lua call, since a security plugin may let a body pass that it cannot read.
    throw new LuaError(
      `Lua cannot inflate more than ${maxOutputLength} bytes (proxy.held_body_max)`,
      undefined,
      'memory',
    )
  }
}
