// Compiles and runs the snippets of pre-function and post-function.
import { memoize } from '../../../base/memoize.ts'
import { lasting } from '../../../base/parsing/parse-memory.ts'
import type { NodeHost } from '../../api/node-host.ts'
import { andThen } from '../../api/plugin.ts'
import { noteSecrets } from '../../api/request-secrets.ts'
import { openBackground } from '../background/background.ts'
import type { PdkContext, RequestPhase } from '../pdk/context.ts'
import { threadOf } from '../pdk/lua-thread.ts'
import { type LuaPhases, luaPhases } from '../pdk/phases.ts'
import { LuaSyntaxError } from '../runtime/errors.ts'
import { checkSyntax, type LuaRuntime } from '../runtime/runtime.ts'
import { type LuaRef, typeOf } from '../runtime/values.ts'

const latePhases = ['header_filter', 'body_filter', 'log'] as const
const phases = ['rewrite', 'access', ...latePhases] as const
type SnippetPhase = (typeof phases)[number]

export type SnippetConfig = Readonly<Record<SnippetPhase, readonly (string | null)[]>>

export type SnippetPhases = LuaPhases<SnippetConfig> & { stop(): Promise<void> }

export function findSyntaxError(source: string): string | undefined {
  try {
    checkSyntax(source, 'snippet')
    return undefined
  } catch (error) {
    if (error instanceof LuaSyntaxError) return `line ${error.line}: ${error.reason}`
    throw error
  }
}

export function snippetPhases(host: NodeHost, name: string): SnippetPhases {
  const compiled = memoize((_runtime: LuaRuntime<PdkContext>) =>
    memoize((_config: SnippetConfig): Partial<Record<RequestPhase, LuaRef[]>> => ({})),
  )
  const snippetsOf = (runtime: LuaRuntime<PdkContext>, config: SnippetConfig, phase: SnippetPhase) => {
    const byPhase = compiled(runtime)(config)
    byPhase[phase] ??= config[phase].map((source, index) =>
      runtime.snippets().compile(source ?? '', `${name}.${phase}[${index + 1}]`, {}, lasting(host.memory)),
    )
    return byPhase[phase]
  }
  const running = luaPhases<SnippetConfig>(host, {
    name,
    phases,
    has: (phase, config) => config[phase as SnippetPhase].length > 0,
    // A snippet that does not fit into memory must reject the request before the service acts on it.
    admit({ runtime }, config) {
      for (const phase of latePhases) snippetsOf(runtime, config, phase)
      return undefined
    },
    call: (runtime, phase, config, context) =>
      runFrom(0, snippetsOf(runtime, config, phase as SnippetPhase), context),
  })
  return { ...running, stop: openBackground(threadOf(host), host, name) }
}

function runFrom(index: number, snippets: LuaRef[], context: PdkContext): unknown {
  const snippet = snippets[index]
  if (!snippet) return undefined
  const secrets = returnedFunctions.get(snippet)
  if (secrets && context.state) noteSecrets(context.state.request, secrets)
  const exitsBefore = context.state?.response.exits
  return andThen(context.call(snippet), ([result]) => {
    if (context.state?.response.exits !== exitsBefore) return undefined
    if (typeOf(result) !== 'function' || returnedFunctions.has(snippet))
      return runFrom(index + 1, snippets, context)
    // A snippet that returns a function is set up once, and the function replaces it.
    snippets[index] = result as LuaRef
    returnedFunctions.set(result as LuaRef, context.state?.request.secrets)
    return runFrom(index, snippets, context)
  })
}

/** The functions that snippets have returned, each with the vault values that it may have kept. */
const returnedFunctions = new WeakMap<LuaRef, readonly string[] | undefined>()
