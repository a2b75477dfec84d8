// Runs a plugin of a server in the phases of Lua. A phase that has not ended lets nothing pass.
import { isDeepStrictEqual } from 'node:util'
import { waitAtMost } from '../../base/clock.ts'
import type { JsonObject } from '../../base/json.ts'
import { LogThrottle } from '../../base/logs/log-throttle.ts'
import { memoize } from '../../base/memoize.ts'
import { andThen, type Phases, Refusal } from '../api/plugin.ts'
import type { PluginServer, ServedPlugin } from '../api/plugin-server.ts'
import { attemptOf, type NodeHost } from '../api/shipped.ts'
import { repeatableMethods } from '../kit/http/http-transport.ts'
import { PerRequest } from '../kit/per-request.ts'
import { beforeUpstream, type PdkContext, type RequestPhase } from '../lua/pdk/context.ts'
import { luaPhases } from '../lua/pdk/phases.ts'
import { answerCall } from './pdk-calls.ts'
import { type Answer, ServerClient, ServerFailed } from './server-client.ts'
import type { Instance } from './server-life.ts'
import type { PdkCall } from './wire.ts'

export const servedPhases: readonly RequestPhase[] = ['rewrite', 'access', 'response', 'log']

/** The phase `log` outlasts its request, and gets this time at a stop. */
const stopWaitMs = 1000

const changed = new Refusal(503, 'The configuration changed while the request was resolved')

export function serverPhases(host: NodeHost, server: PluginServer, { name, phases }: ServedPlugin): Phases {
  const { clock, logger } = host
  const client = new ServerClient(server, clock)
  const throttle = new LogThrottle(clock)
  const running = new Set<Promise<unknown>>()
  const instances = memoize((config: JsonObject) => instanceOf(name, config))

  async function run(context: PdkContext, config: JsonObject): Promise<void> {
    const release = context.stateIn(servedPhases).holdTables(context.runtime)
    const converse = () => runOnce(client, instances(config), context)
    try {
      await (host.calls?.run(server.socket, converse) ?? converse())
    } catch (error) {
      if (!(error instanceof ServerFailed)) throw error
      const fields = { server: server.name, phase: context.phase, error: error.cause }
      throttle.log(context.phase, (keptBack) =>
        logger.error('a plugin server failed', { ...fields, keptBack }),
      )
      if (context.phase !== 'log') throw new Refusal(503, 'A plugin is not available', { 'Retry-After': '1' })
    } finally {
      release()
    }
  }

  const lua = luaPhases<JsonObject>(host, {
    name,
    modules: () => undefined,
    phases: servedPhases.filter((phase) => phases.includes(phase)),
    call(_runtime, phase, config, context) {
      // The head of a switch of protocols goes out at once.
      if (phase === 'response' && !context.mayWait) return undefined
      const done = run(context, config).finally(() => running.delete(done))
      running.add(done)
      return done
    },
  })
  const stop = () => waitAtMost(clock, stopWaitMs, Promise.allSettled(running)).then(() => client.stop())
  return { ...lua, stop }
}

/** Plugins ask whether a member is there, and Kong leaves nulls out. */
function instanceOf(plugin: string, config: JsonObject): Instance {
  return {
    plugin,
    row: String(config.__plugin_id),
    config: JSON.stringify(config, (_, value) => value ?? undefined),
  }
}

interface Transcript {
  readonly config: string
  readonly calls: { readonly call: PdkCall; readonly result: Answer }[]
  isWhole: boolean
}

/** After a failed replay, all of a request's phases run again, so replays waste one attempt at most. */
const skipsReplays = new PerRequest<true>()

/**
 * A configuration change can restart a request. The plugin may have counted or spent something by then, so
 * its calls are replayed. If a result differs, only a request with a safe method reaches the server again.
 */
async function runOnce(client: ServerClient, instance: Instance, context: PdkContext): Promise<void> {
  const { phase } = context
  const { request, tools } = context.stateIn(servedPhases)
  const runs = beforeUpstream.includes(phase) ? tools?.once(phase, (): Transcript[] => []) : undefined
  const last = runs?.at(-1)
  // Half of a guard's calls would let the request pass, and a request that crashed a server must not return.
  if (last && !last.isWhole) throw changed
  if (last && tools && !skipsReplays.get(request.incoming)) {
    if (last.config === instance.config && (await replay(last, context))) return
    if (!repeatableMethods.has(request.incoming.method)) throw changed
    skipsReplays.set(request.incoming, true)
    // The replay has already changed this attempt's request.
    return attemptOf(tools).restart()
  }
  const own: Transcript = { config: instance.config, calls: [], isWhole: false }
  runs?.push(own)
  await client.run(instance, phase, (call) =>
    andThen(answerCall(context, call), (result) => {
      own.calls.push({ call, result })
      return result
    }),
  )
  own.isWhole = true
}

/** Repeats the calls, and returns false at the first result that differs. */
async function replay({ calls }: Transcript, context: PdkContext): Promise<boolean> {
  for (const { call, result } of calls)
    if (!isDeepStrictEqual(await answerCall(context, call), result)) return false
  return true
}
