// Checks of arguments, with the messages of Kong's PDK.
import { LuaFault } from '../runtime/errors.ts'
import type { LuaValue } from '../runtime/values.ts'

export function text(value: LuaValue, name: string): string {
  if (typeof value !== 'string') throw new LuaFault(`${name} must be a string`)
  return value
}

export function integer(value: LuaValue, name: string, min: number, max: number): number {
  if (typeof value !== 'number' || !Number.isInteger(value)) throw new LuaFault(`${name} must be an integer`)
  if (value >= min && value <= max) return value
  throw new LuaFault(`${name} must be an integer between ${min} and ${max}: given ${value}`)
}

/**
 * Kong accepts a status below 200 as well (kong/pdk/response.lua), after which the client would keep waiting.
 */
export function statusCode(value: LuaValue, min = 200): number {
  if (typeof value !== 'number') throw new LuaFault('code must be a number')
  if (value >= min && value <= 599) return Math.floor(value)
  throw new LuaFault(`code must be a number between ${min} and 599`)
}
