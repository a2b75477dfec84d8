// The time functions of Lua's `os` library. The original library is never opened, since it can access files
// and processes.
import { threadCpuUsage } from 'node:process'
import { LuaFault } from './errors.ts'
import type { LuaLibrary } from './library.ts'
import { type HostValue, LuaTable, type LuaValue, numberArgument, stringArgument } from './values.ts'

export const osLibrary: LuaLibrary<unknown> = {
  name: 'os',
  kind: 'global',
  names: ['date', 'time'],
  functions: {
    clock() {
      const { user, system } = threadCpuUsage()
      return (user + system) / 1e6
    },
    difftime: (_, end, start = 0) =>
      numberArgument(end, 1, 'difftime') - numberArgument(start, 2, 'difftime'),
  },
  internals: {
    date: (_, format, seconds) => date(stringArgument(format, 1, 'date'), numberArgument(seconds, 2, 'date')),
    time: (_, fields) => timeOf(fields),
  },
  source: `
local M, host = ...

function M.time(fields)
  if fields == nil then return host.now() // 1000 end
  return host.time(fields)
end

function M.date(format, seconds)
  return host.date(format or "%c", seconds or host.now() // 1000)
end
`,
}

const dayMs = 86_400_000
const days = 'Sunday Monday Tuesday Wednesday Thursday Friday Saturday'.split(' ')
const months = 'January February March April May June July August September October November December'.split(
  ' ',
)

/** A local time. The UTC fields of `wall` hold the local wall-clock values. */
interface WallTime {
  readonly wall: Date
  readonly offsetMinutes: number
  readonly seconds: number
}

/**
 * The conversions of C's `strftime` in the locale "C". A string value is a format that expands to other
 * conversions.
 */
const conversions: Readonly<Record<string, string | ((time: WallTime) => string)>> = {
  a: ({ wall }) => (days[wall.getUTCDay()] as string).slice(0, 3),
  A: ({ wall }) => days[wall.getUTCDay()] as string,
  b: ({ wall }) => (months[wall.getUTCMonth()] as string).slice(0, 3),
  B: ({ wall }) => months[wall.getUTCMonth()] as string,
  c: '%a %b %e %T %Y',
  d: ({ wall }) => padded(wall.getUTCDate()),
  D: '%m/%d/%y',
  e: ({ wall }) => String(wall.getUTCDate()).padStart(2),
  F: '%Y-%m-%d',
  h: '%b',
  H: ({ wall }) => padded(wall.getUTCHours()),
  I: ({ wall }) => padded(wall.getUTCHours() % 12 || 12),
  j: ({ wall }) => padded(dayOfYear(wall), 3),
  m: ({ wall }) => padded(wall.getUTCMonth() + 1),
  M: ({ wall }) => padded(wall.getUTCMinutes()),
  n: '\n',
  p: ({ wall }) => (wall.getUTCHours() < 12 ? 'AM' : 'PM'),
  r: '%I:%M:%S %p',
  R: '%H:%M',
  s: ({ seconds }) => String(seconds),
  S: ({ wall }) => padded(wall.getUTCSeconds()),
  t: '\t',
  T: '%H:%M:%S',
  u: ({ wall }) => String(wall.getUTCDay() || 7),
  w: ({ wall }) => String(wall.getUTCDay()),
  x: '%D',
  X: '%T',
  y: ({ wall }) => padded(wall.getUTCFullYear() % 100),
  Y: ({ wall }) => String(wall.getUTCFullYear()),
  z: ({ offsetMinutes }) => zoneOf(offsetMinutes),
  Z: ({ offsetMinutes }) => (offsetMinutes === 0 ? 'UTC' : zoneOf(offsetMinutes)),
  '%': () => '%',
}

function date(format: string, time: number): HostValue {
  const seconds = Math.trunc(time)
  const isUtc = format.startsWith('!')
  const offsetMinutes = isUtc ? 0 : -new Date(seconds * 1000).getTimezoneOffset()
  const wall = new Date((seconds + offsetMinutes * 60) * 1000)
  if (Number.isNaN(wall.getTime())) return undefined
  const rest = isUtc ? format.slice(1) : format
  if (rest !== '*t') return formatTime(rest, { wall, offsetMinutes, seconds })
  return { ...fieldsOf(wall), isdst: !isUtc && offsetMinutes > winterOffsetMinutes(wall.getUTCFullYear()) }
}

function formatTime(format: string, time: WallTime): string {
  return format.replace(/%(.)/gs, (match, letter: string) => {
    const conversion = conversions[letter]
    if (conversion === undefined) return match
    return typeof conversion === 'string' ? formatTime(conversion, time) : conversion(time)
  })
}

function fieldsOf(wall: Date): Record<string, number> {
  return {
    year: wall.getUTCFullYear(),
    month: wall.getUTCMonth() + 1,
    day: wall.getUTCDate(),
    hour: wall.getUTCHours(),
    min: wall.getUTCMinutes(),
    sec: wall.getUTCSeconds(),
    wday: wall.getUTCDay() + 1,
    yday: dayOfYear(wall),
  }
}

function timeOf(fields: LuaValue): number | undefined {
  if (!(fields instanceof LuaTable)) throw new LuaFault("bad argument #1 to 'time' (table expected)")
  const field = (name: string, fallback?: number) => {
    const value = fields.get(name) ?? fallback
    if (value === undefined) throw new LuaFault(`field '${name}' missing in date table`)
    return Math.trunc(numberArgument(value, 1, 'time'))
  }
  const [day, month, year] = [field('day'), field('month'), field('year')]
  const ms = new Date(year, month - 1, day, field('hour', 12), field('min', 0), field('sec', 0)).getTime()
  return Number.isNaN(ms) ? undefined : ms / 1000
}

function winterOffsetMinutes(year: number): number {
  return -Math.max(new Date(year, 0, 1).getTimezoneOffset(), new Date(year, 6, 1).getTimezoneOffset())
}

function dayOfYear(wall: Date): number {
  return Math.floor((wall.getTime() - Date.UTC(wall.getUTCFullYear(), 0, 1)) / dayMs) + 1
}

function zoneOf(offsetMinutes: number): string {
  const minutes = Math.abs(offsetMinutes)
  return `${offsetMinutes < 0 ? '-' : '+'}${padded(Math.floor(minutes / 60))}${padded(minutes % 60)}`
}

function padded(value: number, digits = 2): string {
  return String(value).padStart(digits, '0')
}
