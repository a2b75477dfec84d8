// The functions of `ngx` that read, write and parse times.
import type { LuaLibrary } from '../runtime/library.ts'
import { type LuaValue, numberArgument, stringArgument } from '../runtime/values.ts'
import type { PdkContext } from './context.ts'

const months = 'Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec'.split(' ')

/** The end of the year 9999. nginx writes no later time, and no time before 1970. */
const secondsMax = 253_402_300_799

/** The three formats of RFC 9110 §5.6.7. nginx ignores the weekday and the zone. */
const httpFormats = [
  /^[^ ,]*, *(?<day>\d\d)[ -](?<month>\w{3})[ -](?<year>\d\d|\d{4}) (?<time>\d\d:\d\d:\d\d)/,
  /^[^ ,]* +(?<month>\w{3}) +(?<day>\d\d?) (?<time>\d\d:\d\d:\d\d) (?<year>\d{4})/,
]

export const ngxTime: LuaLibrary<PdkContext> = {
  name: 'ngx',
  kind: 'global',
  functions: {
    time: ({ clock }) => Math.floor(clock.now() / 1000),
    now: ({ clock }) => Math.floor(clock.now()) / 1000,
    update_time() {},
    utctime: ({ clock }) => new Date(clock.now()).toISOString().slice(0, 19).replace('T', ' '),
    localtime: ({ clock }) => isoTime(clock.now()).slice(0, 19).replace('T', ' '),
    today: ({ clock }) => isoTime(clock.now()).slice(0, 10),
    // nginx writes the year with two digits up to 2037.
    cookie_time: (_, seconds) =>
      httpTime(seconds).replace(
        / (\w{3}) (\d{4})/,
        (_, month, year) => `-${month}-${year > 2037 ? year : year.slice(2)}`,
      ),
    http_time: (_, seconds) => httpTime(seconds),
    parse_http_time: (_, text) => parseHttpTime(stringArgument(text ?? '', 1, 'parse_http_time')),
  },
}

/** Returns the local time, such as `2010-11-18T12:27:35+01:00`. */
export function isoTime(ms: number): string {
  const offsetMs = -new Date(ms).getTimezoneOffset() * 60_000
  const zone = (offsetMs < 0 ? '-' : '+') + new Date(Math.abs(offsetMs)).toISOString().slice(11, 16)
  return new Date(ms + offsetMs).toISOString().slice(0, 19) + zone
}

/** Returns the local time, such as `18/Nov/2010:12:27:35 +0100`. */
export function logTime(ms: number): string {
  return isoTime(ms).replace(
    /(\d+)-(\d+)-(\d+)T(.{8})(.{3}):/,
    (_, year, month, day, time, hours) => `${day}/${months[month - 1]}/${year}:${time} ${hours}`,
  )
}

function httpTime(given: LuaValue): string {
  const seconds = Math.min(Math.max(numberArgument(given, 1, 'http_time'), 0), secondsMax)
  return new Date(seconds * 1000).toUTCString()
}

function parseHttpTime(text: string): number | undefined {
  const parts = httpFormats.map((format) => format.exec(text)?.groups).find(Boolean)
  const { day, month = '', year = '', time = '' } = parts ?? {}
  if (!months.includes(month)) return undefined
  const century = year.length === 4 ? '' : year < '70' ? '20' : '19'
  const date = new Date(`${day} ${month} ${century}${year} ${time} GMT`)
  // JavaScript carries 31 February and 24:00 over to a later day.
  return date.getUTCDate() === Number(day) && time.slice(6) < '60' ? date.getTime() / 1000 : undefined
}
