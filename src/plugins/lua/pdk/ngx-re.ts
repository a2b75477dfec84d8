// `ngx.re` on RE2, which matches in linear time. A pattern that RE2 cannot run raises an error. nginx would
// return nil and a message, which a security plugin would treat as "no match".
import { isUtf8 } from 'node:buffer'
import type { RE2JS } from 're2js'
import { describeError } from '../../../base/errors.ts'
import { memoize } from '../../../base/memoize.ts'
import { compileProgram } from '../../kit/pattern.ts'
import { LuaFault } from '../runtime/errors.ts'
import { type LuaLibrary, results } from '../runtime/library.ts'
import { type HostValue, LuaTable, type LuaValue, stringArgument } from '../runtime/values.ts'
import { toBytes, toText } from '../strings.ts'
import type { PdkContext } from './context.ts'

/** As nginx's `lua_regex_cache_max_entries`. */
const programsMax = 1024
/** Copies of Kong's bot-detection have a pattern of 2,400 characters. Snippets keep the default limit. */
const pluginPatternCharsMax = 4000
const instructionsPerMatch = 50
const programsOf = memoize((_thread: object) => new Map<string, RE2JS>())

/** A character of UTF-8 beyond ASCII (RFC 3629 §4), or else one such byte. */
const multibyte =
  /(?:[\xc2-\xdf]|\xe0[\xa0-\xbf]|\xed[\x80-\x9f]|(?:[\xe1-\xec\xee\xef]|\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf])[\x80-\xbf]|[\x80-\xff]/g

/**
 * RE2's `\s` lacks the vertical tab, which a client could send to pass a filter, and its `\v` is only that
 * character.
 */
const classesOfPcre: Readonly<Record<string, string>> = {
  '\\s': '[:space:]',
  '\\S': '[:^space:]',
  '\\v': '\\x85\\n-\\r',
}

/** Offsets count bytes from 0. A group that took no part is undefined. */
interface Match {
  readonly groups: readonly (readonly [start: number, end: number] | undefined)[]
  readonly captures: ReadonlyMap<HostValue, HostValue>
}

export const ngxRe: LuaLibrary<PdkContext> = {
  name: 'ngx.re',
  kind: 'global',
  internals: {
    /** Returns the captures, the start and the end of the n-th group, and the position after the match. */
    first(context, subject, pattern, options, position, nth) {
      // nginx searches a missing header as the text "nil". A match of that text could let a request past a
      // security plugin, so it is an error.
      const text = subject === undefined || typeof subject === 'boolean' ? String(subject ?? 'nil') : subject
      const [match] = search(context, text, pattern, options, 1, Number(position ?? 1) - 1)
      if (!match) return undefined
      if (subject === undefined || subject === false)
        throw new LuaFault(`the subject of ngx.re is ${text}, and the pattern matches the text "${text}"`)
      const group = match.groups[Number(nth ?? 0)]
      return results(match.captures, group && group[0] + 1, group?.[1], (match.groups[0]?.[1] ?? 0) + 1)
    },
    /** Returns the captures of each match, and the strings around the matches. */
    split(context, subject, pattern, options, matchesMax) {
      const matches = search(
        context,
        subject,
        pattern,
        options,
        Number(matchesMax ?? Number.POSITIVE_INFINITY),
        0,
      )
      const bytes = stringArgument(subject, 1, 'ngx.re')
      const ends = [0, ...matches.map(({ groups }) => groups[0]?.[1])]
      const between = ends.map((end, i) => bytes.slice(end, matches[i]?.groups[0]?.[0]))
      return results(
        matches.map(({ captures }) => captures),
        between,
      )
    },
  },
  source: `local M, host = ...
local function first(subject, pattern, options, state, nth)
  local captures, from, to, after = host.first(subject, pattern, options, state and state.pos, nth)
  if captures and state then state.pos = after end
  return captures, from, to
end

function M.match(subject, pattern, options, state, given)
  local captures = first(subject, pattern, options, state)
  if not (captures and given) then return captures end
  for key, value in pairs(captures) do given[key] = value end
  return given
end

function M.find(subject, pattern, options, state, nth)
  local captures, from, to = first(subject, pattern, options, state, nth)
  if captures and nth and tonumber(nth) > #captures then return nil, nil, 'nth out of bound' end
  return from, to
end

function M.gmatch(subject, pattern, options)
  local matches, index = host.split(subject, pattern, options), 0
  return function()
    index = index + 1
    return matches[index]
  end
end

local function expand(template, captures)
  return (template:gsub('%$(%$?)({?)(%d*)(}?)', function(dollar, open, number, close)
    if dollar == '$' then return '$' .. open .. number .. close end
    if number == '' then error('failed to compile the replacement template', 2) end
    return (captures[tonumber(number)] or '') .. (open == '' and close or '')
  end))
end

local function replace(subject, pattern, replacement, options, most)
  local matches, between = host.split(subject, pattern, options, most)
  local parts = { between[1] }
  for index, captures in ipairs(matches) do
    local is_function = type(replacement) == 'function'
    parts[#parts + 1] = is_function and tostring(replacement(captures)) or expand(tostring(replacement), captures)
    parts[#parts + 1] = between[index + 1]
  end
  return table.concat(parts), #matches
end

function M.sub(subject, pattern, replacement, options) return replace(subject, pattern, replacement, options, 1) end
function M.gsub(subject, pattern, replacement, options) return replace(subject, pattern, replacement, options) end`,
  names: ['match', 'find', 'gmatch', 'sub', 'gsub'],
}

/** The module `ngx.re`, which is not the table of that name. */
export const ngxReModule: LuaLibrary<PdkContext> = {
  name: 'ngx.re',
  kind: 'module',
  internals: {
    /** The first group of a separator is a part too. Without a limit, empty parts at the end are dropped. */
    split(context, subject, pattern, options, state, limit) {
      const bytes = stringArgument(subject, 1, 'split')
      const matchesMax = Number(limit) > 0 ? Number(limit) : Number.POSITIVE_INFINITY
      let from = state instanceof LuaTable ? Number(state.get('pos') ?? 1) - 1 : 0
      const parts: HostValue[] = []
      let count = 1
      for (const { groups } of search(context, subject, pattern, options, Number.POSITIVE_INFINITY, from)) {
        const [start, end] = groups[0] as readonly [number, number]
        if (start === end && (start === from || start === bytes.length)) continue
        if (count++ >= matchesMax) break
        parts.push(bytes.slice(from, start))
        if (groups[1]) parts.push(bytes.slice(...groups[1]))
        from = end
      }
      parts.push(bytes.slice(from))
      if (matchesMax === Number.POSITIVE_INFINITY) while (parts.at(-1) === '') parts.pop()
      return parts
    },
  },
  source: `local M, host = ...
function M.split(subject, pattern, options, state, limit, given)
  local parts = host.split(subject, pattern, options, state, limit)
  if not given then return parts end
  for index = 1, #parts + 1 do given[index] = parts[index] end
  return given
end`,
  names: ['split'],
}

function search(
  context: PdkContext,
  subject: LuaValue,
  pattern: LuaValue,
  flags: LuaValue,
  matchesMax: number,
  from: number,
): Match[] {
  const options = stringArgument(flags ?? '', 3, 'ngx.re')
  const program = programOf(context, stringArgument(pattern, 2, 'ngx.re'), options)
  const bytes = stringArgument(subject, 1, 'ngx.re')
  const text = options.includes('u') ? toText(withoutInvalidBytes(bytes)) : bytes
  const toOffset = (index: number) => (text === bytes ? index : toBytes(text.slice(0, index)).length)
  const matcher = program.matcher(text)
  const matches: Match[] = []
  let at = text === bytes ? Math.max(from, 0) : toText(withoutInvalidBytes(bytes.slice(0, from))).length
  while (matches.length < matchesMax && at <= text.length && matcher.find(at)) {
    if (options.includes('a') && matcher.start() !== at) break
    // Each search is linear, but many of them on one subject need not be.
    context.runtime.spend(instructionsPerMatch)
    const groups = Array.from({ length: program.groupCount() + 1 }, (_, n) =>
      matcher.start(n) < 0 ? undefined : ([toOffset(matcher.start(n)), toOffset(matcher.end(n))] as const),
    )
    matches.push({ groups, captures: capturesOf(program, bytes, groups) })
    at = matcher.end()
    if (at === matcher.start()) at += (text.codePointAt(at) ?? 0) > 0xffff ? 2 : 1
  }
  return matches
}

/**
 * Replaces each byte that is not UTF-8 by one control character, so that the offsets of a match stay right.
 */
function withoutInvalidBytes(bytes: string): string {
  const buffer = Buffer.from(bytes, 'latin1')
  if (isUtf8(buffer)) return bytes
  // A global `replace` would keep all its matches until it returns.
  for (const { 0: found, index } of bytes.matchAll(multibyte)) if (found.length === 1) buffer[index] = 0x1a
  return buffer.toString('latin1')
}

function capturesOf(program: RE2JS, bytes: string, groups: Match['groups']): Match['captures'] {
  const values = groups.map((group) => (group ? bytes.slice(...group) : false))
  const named = Object.entries(program.namedGroups()).map(([name, n]) => [name, values[n as number]] as const)
  return new Map<HostValue, HostValue>([...values.entries(), ...named])
}

function programOf({ thread, modules }: PdkContext, pattern: string, options: string): RE2JS {
  const programs = programsOf(thread)
  const key = `${options}/${pattern}`
  const program = programs.get(key) ?? compile(pattern, options, modules !== undefined)
  if (programs.size >= programsMax) programs.clear()
  programs.set(key, program)
  return program
}

/** Returns the error that a call with this pattern would raise. */
export function validateRegex(pattern: string, options: string, isInstalled: boolean): string | undefined {
  try {
    compile(toBytes(pattern), options, isInstalled)
    return undefined
  } catch (error) {
    return toText((error as LuaFault).message)
  }
}

function compile(pattern: string, options: string, isInstalled: boolean): RE2JS {
  const [unknown] = options.match(/[^aijmosu]/) ?? []
  if (unknown) throw new LuaFault(`ngx.re has no option "${unknown}" in Troop`)
  const inline = options.replace(/[^ims]/g, '')
  try {
    return compileProgram(
      options.includes('u') ? toText(pattern) : pattern,
      (source) => (inline && `(?${inline})`) + withClassesOfPcre(source),
      isInstalled ? pluginPatternCharsMax : undefined,
    )
  } catch (error) {
    throw new LuaFault(`ngx.re cannot run "${pattern}": ${toBytes(describeError(error))}`)
  }
}

function withClassesOfPcre(pattern: string): string {
  let isInClass = false
  return pattern.replace(/\\Q.*?(?:\\E|$)|\\.|\[:\^?\w+:\]|\[\^?\]?|\]/gs, (token, at: number) => {
    const isEndOfRange = isInClass && token === '\\v' && (pattern[at - 1] === '-' || pattern[at + 2] === '-')
    const members = isEndOfRange ? undefined : classesOfPcre[token]
    if (members) return isInClass ? members : `[${members}]`
    // A bracket at the start of a class is a member of it.
    if (/^\[\^?\]?$/.test(token)) isInClass = !(isInClass && token.endsWith(']'))
    else if (token === ']') isInClass = false
    return token
  })
}
