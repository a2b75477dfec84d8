// Runs a plugin server's query command, which prints the server's plugins and their schemas.
import { stat } from 'node:fs/promises'
import { basename, resolve } from 'node:path'
import type { Readable } from 'node:stream'
import { stripVTControlCharacters } from 'node:util'
import { z } from 'zod'
import { systemClock } from '../../base/clock.ts'
import { describeError } from '../../base/errors.ts'
import { isObject, tryParseJson } from '../../base/json.ts'
import type { PluginServer, QueryResult } from '../../plugins/api/plugin-server.ts'
import type { ServerSetting } from '../../settings/plugin-servers.ts'
import { startCommand } from './server-command.ts'

/** A server with plugins in TypeScript compiles them first. */
const queryLimitMs = 30_000
/** Enough for hundreds of schemas. */
const outputLengthMax = 2 ** 22
const quotedLengthMax = 500
/** Linux truncates a socket path at this length, see unix(7). */
const socketBytesMax = 107

const printedPlugin = z
  .object({ Name: z.string().min(1), Priority: z.number(), Phases: z.array(z.string()), Schema: z.unknown() })
  .transform((info) => ({
    name: info.Name,
    priority: info.Priority,
    phases: info.Phases,
    schema: info.Schema,
  }))
const printedServer = z.object({
  Protocol: z.enum(['ProtoBuf:1', 'MsgPack:1']).default('MsgPack:1'),
  SocketPath: z.string().optional(),
  Plugins: z.array(printedPlugin).min(1),
})

/**
 * Returns the query result as canonical JSON, which serves as the version of the server's plugin entry. A
 * failure is encoded in the same way, and the loader reports it.
 */
export async function queryServer(setting: ServerSetting, cwd: string): Promise<string> {
  const result: QueryResult = await describeServer(setting, cwd).catch((error) => ({
    failure: describeError(error),
  }))
  // Go prints members in random order, which a reload would mistake for a change.
  return JSON.stringify(result, (_, value) =>
    isObject(value) ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))) : value,
  )
}

async function describeServer(setting: ServerSetting, cwd: string): Promise<PluginServer> {
  const { name, start, timeoutMs } = setting
  const { Protocol: protocol, Plugins: plugins, SocketPath, loadErrors } = await runQuery(setting.query, cwd)
  const path = setting.socket ?? SocketPath
  if (path === undefined) throw new Error('its query reports no socket, so the setting must specify one')
  const socket = resolve(cwd, path)
  if (Buffer.byteLength(socket) > socketBytesMax)
    throw new Error(`the path ${socket} is longer than ${socketBytesMax} bytes`)
  // A plugin in Go has the name of its program, and that file has all of its code.
  const program = protocol === 'ProtoBuf:1' && start?.find((word) => basename(word) === plugins[0]?.name)
  const codeVersion = program ? await fileVersionOf(resolve(cwd, program)) : undefined
  return { name, start, socket, timeoutMs, protocol, plugins, loadErrors, codeVersion }
}

async function runQuery(command: readonly string[], cwd: string) {
  const { stdout, stderr, ended, kill } = startCommand(command, cwd)
  const timer = systemClock.after(queryLimitMs, () => {
    const error = new Error(`its query did not finish within ${queryLimitMs / 1000} s`)
    for (const stream of [stdout, stderr]) stream.destroy(error)
    kill()
  })
  try {
    const [output, errors, exitStatus] = await Promise.all([readOutput(stdout), readOutput(stderr), ended])
    const server = exitStatus === 0 && findServer(output)
    const loadErrors = findLoadErrors(`${output}\n${errors}`)
    if (server) return { ...server, loadErrors }
    const problem = exitStatus === 0 ? 'did not print a valid plugin list' : `exited with ${exitStatus}`
    const quote =
      loadErrors.join('; ') || `${output} ${errors}`.replace(/\s+/g, ' ').trim().slice(-quotedLengthMax)
    throw new Error(`its query ${problem}${quote && `: ${quote}`}`)
  } finally {
    timer.cancel()
    kill()
  }
}

async function readOutput(stream: Readable): Promise<string> {
  let output = ''
  for await (const piece of stream) {
    output += piece
    if (output.length > outputLengthMax)
      throw new Error(`its query printed more than ${outputLengthMax} characters`)
  }
  return output
}

/** Plugins print when they load, so the plugin list may be one line among others. */
function findServer(output: string): z.infer<typeof printedServer> | undefined {
  return [output, ...output.split('\n')]
    .filter((text) => text.includes('"Phases"'))
    .map(tryParseJson)
    .map((printed) => printedServer.safeParse(Array.isArray(printed) ? { Plugins: printed } : printed))
    .findLast(({ success }) => success)?.data
}

/** Python and JavaScript servers skip a plugin that fails to load. They also try files that define none. */
function findLoadErrors(output: string): string[] {
  const lines = stripVTControlCharacters(output).match(/error loading plugin ".*/g) ?? []
  return lines
    .filter((line) => !/has no attribute 'Plugin'|undefined \(reading 'prototype'\)/.test(line))
    .map((line) => line.slice(0, quotedLengthMax))
}

async function fileVersionOf(path: string): Promise<string | undefined> {
  const file = await stat(path).catch(() => undefined)
  return file?.isFile() ? `${file.ino} ${file.ctimeMs}` : undefined
}
