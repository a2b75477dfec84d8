import { TroopError } from '../../../base/errors.ts'

/** A host function throws this to raise an error in Lua. The message has one character per byte. */
export class LuaFault extends Error {}

/** The source does not compile. */
export class LuaSyntaxError extends TroopError {
  readonly line: number
  /** The message without the name and the line. */
  readonly reason: string

  constructor(chunk: string, line: number, reason: string) {
    super('lua-syntax', `${chunk}:${line}: ${reason}`)
    this.line = line
    this.reason = reason
  }
}

/** The innermost line of a user's code that was running. */
export interface LuaLocation {
  readonly chunk: string
  readonly line: number
}

export type LuaBound = 'instructions' | 'time' | 'memory'

/**
 * A call failed with an error, or reached a resource limit (`bound`). The message begins with `chunk:line:`
 * if the source location (`place`) is known.
 */
export class LuaError extends TroopError {
  readonly place: LuaLocation | undefined
  readonly bound: LuaBound | undefined

  constructor(reason: string, place?: LuaLocation, bound?: LuaBound) {
    const needsNoPrefix = place === undefined || /^[^\n]*?:\d+: /.test(reason)
    super('lua-failed', needsNoPrefix ? reason : `${place.chunk}:${place.line}: ${reason}`)
    this.place = place
    this.bound = bound
  }
}
