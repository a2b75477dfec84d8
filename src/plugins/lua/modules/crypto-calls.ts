// Shared by the Lua modules that are built on Node's crypto.
import { describeError } from '../../../base/errors.ts'
import { LuaFault } from '../runtime/errors.ts'
import { type HostResult, results } from '../runtime/library.ts'
import { type LuaValue, typeOf } from '../runtime/values.ts'

export function bytesOf(value: LuaValue, name: string): Buffer {
  if (typeof value !== 'string') throw new LuaFault(`${name} must be a string, got ${typeOf(value)}`)
  return Buffer.from(value, 'latin1')
}

/** These modules report a bad key or bad data with `nil, err`, and raise no error. */
export function orFailure(compute: (...args: LuaValue[]) => HostResult) {
  return (_context: unknown, ...args: LuaValue[]): HostResult => {
    try {
      return compute(...args)
    } catch (error) {
      return results(undefined, describeError(error))
    }
  }
}
