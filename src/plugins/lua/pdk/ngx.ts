// The table `ngx` itself: constants, the functions that send a response, and the members that expose parts of
// the request.
import { LuaFault } from '../runtime/errors.ts'
import { endCall, type LuaLibrary } from '../runtime/library.ts'
import {
  checkDecodedValues,
  LuaTable,
  type LuaValue,
  numberArgument,
  stringArgument,
} from '../runtime/values.ts'
import { formatNumber } from '../strings.ts'
import { statusCode } from './arguments.ts'
import { beforeHead, beforeUpstream, during, type PdkContext, withRequest } from './context.ts'
import { assignField, fieldArgument, nameArgument, oneOrList, valuesOf } from './fields.ts'
import { logAt, logByNumber, logLevels, writeLog } from './kong-log.ts'
import { defaultErrorMessage, pieceOf, responseFieldsOf, statusOf } from './kong-response.ts'
import { methods } from './kong-service.ts'
import { readVariable, writeVariable } from './ngx-variables.ts'
import { requestTableInternals, requestTableSource } from './request-tables.ts'
import type { ResponseState } from './response-state.ts'

const statuses = {
  CONTINUE: 100,
  SWITCHING_PROTOCOLS: 101,
  OK: 200,
  CREATED: 201,
  ACCEPTED: 202,
  NO_CONTENT: 204,
  PARTIAL_CONTENT: 206,
  SPECIAL_RESPONSE: 300,
  MOVED_PERMANENTLY: 301,
  MOVED_TEMPORARILY: 302,
  SEE_OTHER: 303,
  NOT_MODIFIED: 304,
  TEMPORARY_REDIRECT: 307,
  PERMANENT_REDIRECT: 308,
  BAD_REQUEST: 400,
  UNAUTHORIZED: 401,
  PAYMENT_REQUIRED: 402,
  FORBIDDEN: 403,
  NOT_FOUND: 404,
  NOT_ALLOWED: 405,
  NOT_ACCEPTABLE: 406,
  REQUEST_TIMEOUT: 408,
  CONFLICT: 409,
  GONE: 410,
  UPGRADE_REQUIRED: 426,
  TOO_MANY_REQUESTS: 429,
  CLOSE: 444,
  ILLEGAL: 451,
  INTERNAL_SERVER_ERROR: 500,
  NOT_IMPLEMENTED: 501,
  METHOD_NOT_IMPLEMENTED: 501,
  BAD_GATEWAY: 502,
  SERVICE_UNAVAILABLE: 503,
  GATEWAY_TIMEOUT: 504,
  VERSION_NOT_SUPPORTED: 505,
  INSUFFICIENT_STORAGE: 507,
}

/** nginx closes the connection for this status, and sends nothing. */
const closeStatus = 444

const declined = -5

/**
 * An error page in place of the service's response keeps these fields, which the gateway sets or a browser
 * needs to read it.
 */
const keptForErrors = /^(?:x-kong-|x-troop-|access-control-|(?:via|server|date|vary)$)/

/** Waiting takes no instructions, so a loop that sleeps needs a bound of its own. */
const sleepMsMax = 60_000

export const ngx: LuaLibrary<PdkContext> = {
  name: 'ngx',
  kind: 'global',
  constants: {
    OK: 0,
    ERROR: -1,
    AGAIN: -2,
    DONE: -4,
    DECLINED: declined,
    null: null,
    is_subrequest: false,
    ...Object.fromEntries(Object.keys(logLevels).map((name, level) => [name.toUpperCase(), level])),
    ...Object.fromEntries(methods.map((name, index) => [`HTTP_${name}`, 2 << index])),
    ...Object.fromEntries(Object.entries(statuses).map(([name, status]) => [`HTTP_${name}`, status])),
  },
  functions: {
    log: logByNumber,
    get_phase: ({ phase }) => phase,
    sleep(context, seconds) {
      context.requireWaiting()
      const ms = numberArgument(seconds, 1, 'sleep') * 1000
      if (!(ms >= 0)) throw new LuaFault(`invalid sleep duration "${seconds}"`)
      if (context.timer) return sleepInTimer(context, ms)
      context.sleptMs += Math.max(ms, 1)
      if (context.sleptMs > sleepMsMax)
        throw new RangeError(`Lua may sleep for ${sleepMsMax / 1000} s in one phase`)
      return context.clock.sleep(ms)
    },
    print: (context, ...parts) => print(context, parts),
    say: (context, ...parts) => print(context, [...parts, '\n']),
    exit,
    redirect: during(beforeUpstream, ({ response }, location, code = 302) => {
      const status = Number(code)
      if (![301, 302, 303, 307, 308].includes(status))
        throw new LuaFault('the status of a redirect must be 301, 302, 303, 307 or 308')
      response.put(...fieldArgument('Location', location))
      response.exit(status, '')
      return endCall
    }),
  },
  internals: {
    ...requestTableInternals,
    get_variable: readVariable,
    set_variable: writeVariable,
    get_header: during(withRequest, (state, name) =>
      oneOrList(valuesOf(responseFieldsOf(state), nameArgument(name))),
    ),
    set_header(context, name, value) {
      const { response } = context.stateIn(withRequest)
      if (beforeHead.includes(context.phase)) assignField(response, name, withoutUnsent(name, value))
      else writeLog(context, 'error', ['attempt to set ngx.header.', name, ' after the head has gone'])
    },
    get_status: during(
      withRequest,
      (state) => statusOf(state) ?? (state.response.printed === undefined ? 0 : 200),
    ),
    set_status(context, status) {
      const { response } = context.stateIn(withRequest)
      if (beforeHead.includes(context.phase))
        response.status = statusCode(numberArgument(status, 3, 'ngx.status'))
      else writeLog(context, 'error', ['attempt to set ngx.status after the head has gone'])
    },
    is_sent: (context) =>
      !beforeHead.includes(context.phase) || context.state?.response.printed !== undefined,
    get_piece: (context, index) => [pieceOf(context).bytes, pieceOf(context).isLast][Number(index) - 1],
    set_piece(context, index, value) {
      const piece = pieceOf(context)
      if (index === 1) piece.bytes = value === undefined ? '' : outputOf(value)
      else if (index === 2) piece.isLast ||= value !== undefined && value !== false
    },
  },
  source: `local M, host = ...
${requestTableSource}
local function accessor(get, set)
  return setmetatable({}, {
    __index = function(_, key) return get(key) end,
    __newindex = function(_, key, value) set(key, value) end,
  })
end
M.var = accessor(host.get_variable, host.set_variable)
M.header = accessor(host.get_header, host.set_header)
M.arg = accessor(host.get_piece, host.set_piece)
M.config = { subsystem = 'http', debug = false }

local lacking = { socket = true, thread = true, location = true }
setmetatable(M, {
  __index = function(_, name)
    if name == 'ctx' then return request_table('ngx') end
    if name == 'status' then return host.get_status() end
    if name == 'headers_sent' then return host.is_sent() end
    if lacking[name] then error('ngx.' .. name .. ' does not exist in Troop', 2) end
  end,
  __newindex = function(_, name, value)
    if name == 'status' then return host.set_status(value) end
    if name == 'ctx' then error('ngx.ctx cannot be replaced in Troop: set its members', 2) end
    rawset(M, name, value)
  end,
})`,
  names: ['var', 'header', 'arg', 'config.debug', 'config.subsystem', 'ctx', 'status', 'headers_sent'],
}

/** nginx's `print` writes to the log. */
export const printing: LuaLibrary<PdkContext> = {
  name: '_G',
  kind: 'global',
  functions: { print: logAt('info') },
}

/** A timer may loop until its worker exits, so each sleep renews its bounds. */
async function sleepInTimer({ runtime, clock, timer, warmup }: PdkContext, ms: number): Promise<void> {
  runtime.renewBounds()
  if (warmup && ms >= warmup.remainingMs) timer?.leaveWarmup('sleep')
  // A long sleep must not keep the runtime of a stopped plugin alive.
  for (let leftMs = Math.max(ms, 1); leftMs > 0 && !timer?.isOver(); leftMs -= sleepMsMax)
    await clock.sleep(Math.min(leftMs, sleepMsMax))
}

/** The output is sent as one body when the phase ends. */
function print(context: PdkContext, parts: readonly LuaValue[]): number {
  const { response } = context.stateIn(beforeUpstream)
  response.printed = (response.printed ?? '') + parts.map(outputOf).join('')
  if (response.printed.length > context.thread.options.heldBytesMax)
    throw new RangeError('the output of Lua is larger than proxy.held_body_max')
  return 1
}

function outputOf(value: LuaValue): string {
  if (value instanceof LuaTable) return elementsOf(value).map(outputOf).join('')
  if (typeof value === 'number') return formatNumber(value)
  if (value === undefined) return 'nil'
  return value === null || typeof value === 'boolean' ? String(value) : stringArgument(value, 1, 'print')
}

/** nginx prints a gap in a list as `nil`, and goes on. */
function elementsOf(list: LuaTable): LuaValue[] {
  const length = [...list.keys()].reduce<number>(
    (last, key) => (typeof key === 'number' && key > last ? key : last),
    0,
  )
  if (length > list.size) checkDecodedValues(length)
  return Array.from({ length }, (_, index) => list.get(index + 1))
}

/** For a list of values, nginx drops empty ones, and sends only the last `Content-Type`. */
function withoutUnsent(name: LuaValue, value: LuaValue): LuaValue {
  if (!(value instanceof LuaTable)) return value
  const values = value.list().filter((item) => item !== '')
  if (/^content[-_]type$/i.test(String(name))) return values.at(-1)
  return new LuaTable(values.map((item, index) => [index + 1, item]))
}

/** `ngx.OK` and `ngx.DECLINED` only end the code that is running. */
function exit(context: PdkContext, code: LuaValue): typeof endCall {
  if (context.timer) return endCall
  const { response } = context.stateIn(beforeHead)
  if (code === 0 || code === declined) return endCall
  const status = code === -1 ? 500 : statusCode(code)
  if (status >= 400 && response.head?.source === 'service') dropServiceFields(response)
  if (response.printed !== undefined) response.exit(response.status ?? 200, response.printed)
  else if (status === closeStatus && !response.head) response.hangUp(status)
  else if (status >= 400) response.fail(status, defaultErrorMessage(status), context.host.errorTemplates)
  else response.exit(status === 200 ? (response.luaStatus ?? 200) : status, '')
  return endCall
}

/**
 * As in nginx, a rejected response must not deliver its cookies, nor its permission to be cached. Fields that
 * Lua has set stay.
 */
function dropServiceFields(response: ResponseState): void {
  for (const name of response.names())
    if (!keptForErrors.test(name) && !response.replaced.has(name)) response.head?.headers.remove(name)
}
