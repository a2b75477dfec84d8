// The parts that Troop's Redis scripts share. Each script gets its arguments by name, as JSON in `ARGV[1]`.
import { describeError } from '../../../base/errors.ts'
import { type CountRequest, type CountResult, correctionSeconds, serialSeconds } from './batch.ts'

/** Returns the numbers that the script returns. It fails as `Session.run` does. */
export type RunScript = (script: string, keys: readonly string[], args: object) => Promise<readonly number[]>

/**
 * @param hasMarkers  false if the server does not let a script use other keys beside a counter's. Then the
 *   request's `serial` is ignored, and corrections leave no marker.
 * @throws {ScriptNotRun} only if nothing was counted
 */
export type CountInRedis = (
  run: RunScript,
  request: CountRequest,
  hasMarkers: boolean,
) => Promise<CountResult>

/**
 * Lua code at the start of every script. It decodes the arguments into the table `ask`, and defines `call`,
 * a wrapper for `redis.pcall`. Redis does not roll back a script that fails, so the error of `call` states
 * whether anything was written. Numbers are formatted here, since Redis 7.2.0 to 7.2.4 would pass 100000000
 * as 1e+8, which INCRBY rejects (https://github.com/redis/redis/pull/13115).
 */
const basics = `
local ask, stage = cjson.decode(ARGV[1]), 'before'
local function call(command, ...)
  local values = {...}
  for i, value in ipairs(values) do
    if type(value) == 'number' then values[i] = string.format('%.17g', value) end
  end
  local reply = redis.pcall(command, unpack(values))
  if type(reply) == 'table' and reply.err then
    error(command .. ' failed ' .. stage .. ' the first write: ' .. reply.err, 0)
  end
  if command == 'INCRBY' or command == 'HSET' then stage = 'after' end
  return reply
end`

/**
 * Starts a script, and defines `readMarker(key)` and `writeMarker(key, held, number, seconds)`, which changes
 * a marker from `held` to `number` and sets its time to live. A marker is a number kept next to the counters
 * (DESIGN.md). Each variant uses only the commands that its counters need, since an ACL may list them.
 */
export const preludes = {
  strings: `${basics}
local function readMarker(key) return tonumber(call('GET', key) or 0) end
local function writeMarker(key, held, number, seconds)
  call('INCRBY', key, number - held)
  call('EXPIRE', key, seconds)
end`,
  hashes: `${basics}
local function readMarker(key) return tonumber(call('HMGET', key, 'number')[1] or 0) end
local function writeMarker(key, held, number, seconds)
  call('HSET', key, 'number', number)
  call('PEXPIRE', key, seconds * 1000)
end`,
} as const

/**
 * Returns a Lua script that counts a request at most once. The serial is written before the counts, so a
 * failure never lets them rise twice.
 *
 * Arguments of the script:
 * - `KEYS`: one counter for each of `ask.limits`, then the optional keys of `markerKeysOf`: the counter's
 *   last correction, and the sender's last serial number.
 * - `ask.wanted`: calls to count as far as the limits allow.
 * - `ask.forced`: calls to count first, regardless of limits; negative for a refund.
 * - `ask.serial`: the request's serial number. If the sender's last one is not lower, nothing is counted.
 * - `ask.floor`: optional lower bound for the counts. It is ignored if its `correctedAt` is older than the
 *   stored correction. If it is newer, `replaces` is true and it overwrites the counts.
 *
 * Example: a request with `serial` 8 and `wanted` 3 finds the stored serial 7, stores 8 and counts up to 3
 * calls. If the reply is lost and the request is resent, it finds 8, and only reads the counts.
 *
 * @param read   Lua code that reads the counters. It may use `wanted`, `forced`, `floor` and `replaces` as
 *   locals.
 * @param write  Lua code that writes them and sets `reply`. The last correction's time is appended.
 */
export function countingScript(prelude: string, read: string, write: string): string {
  return `${prelude}
local correctionKey, serialKey = KEYS[#ask.limits + 1], KEYS[#ask.limits + 2]
local wanted, forced, reply = ask.wanted, ask.forced, {}
local lastSerial = serialKey and readMarker(serialKey)
local isRepeated = serialKey and lastSerial >= ask.serial
if isRepeated then wanted, forced = 0, 0 end
local correctedAt = correctionKey and readMarker(correctionKey) or 0
local floor = ask.floor and ask.floor.correctedAt >= correctedAt and ask.floor or nil
local replaces = floor and floor.correctedAt > correctedAt
${read}
if serialKey and not isRepeated then writeMarker(serialKey, lastSerial, ask.serial, ${serialSeconds}) end
${write}
if replaces and correctionKey then
  writeMarker(correctionKey, correctedAt, floor.correctedAt, ${correctionSeconds})
  correctedAt = floor.correctedAt
end
reply[#reply + 1] = correctedAt
return reply`
}

/** @param prefix  starts each key, since the ACL of a Redis user can depend on it */
export function markerKeysOf(prefix: string, { api, identifier, serial }: CountRequest): string[] {
  const correction = `${prefix}:troop:correction:${api}:${identifier}`
  return serial ? [correction, `${prefix}:troop:sender:${serial.sender}`] : [correction]
}

/**
 * Replies to a script that the server has not started. See
 * https://redis.io/docs/latest/develop/reference/protocol-spec/#simple-errors
 */
const notStartedPattern =
  /^(?:NOPERM|NOAUTH|LOADING|BUSY|OOM|READONLY|MASTERDOWN|MISCONF|NOREPLICAS|MOVED|ASK|TRYAGAIN|CROSSSLOT|CLUSTERDOWN|ERR unknown command)\b/

/** True if an error reply proves that its script has written nothing. */
export function hasWrittenNothing(reply: unknown): boolean {
  const text = describeError(reply)
  return (
    notStartedPattern.test(text) || text.includes(' failed before the first write: ') || spansShards(reply)
  )
}

/** True for the reply of a server that spreads keys over shards, to a script with keys of several shards. */
export function spansShards(error: unknown): boolean {
  return /CROSSSLOT|same slot/.test(describeError(error))
}

/** True if the user's ACL excludes one of the script's keys. */
export function deniesKey(error: unknown): boolean {
  return /NOPERM .*access .*key/.test(describeError(error))
}

/** Returns the command that the user's ACL excludes, or that the server lacks, if that is the error. */
export function missingCommandOf(error: unknown): string | undefined {
  const text = describeError(error)
  if (!/can't run this command|no permissions to run|unknown (?:redis )?command/i.test(text)) return undefined
  return /(\w+) failed (?:before|after) the first write/.exec(text)?.[1] ?? 'EVAL'
}
