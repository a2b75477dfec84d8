// The declaration of pre-function and post-function. It does not load the Lua runtime until a configuration
// needs it.
import { type JsonObject, stringsIn } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import { harmlessOnlyIfUnset } from '../../../model/edition-defaults.ts'
import { Fault } from '../../../model/fault.ts'
import {
  described,
  list,
  notForConsumers,
  record,
  required,
  text,
  withoutEffect,
} from '../../../model/fields.ts'
import { maskAll } from '../../../model/tables/masks.ts'
import type { NodeHost } from '../../api/node-host.ts'
import type { Plugin } from '../../api/plugin.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { forAllProtocols } from '../../kit/schema-fields.ts'
import { loadSnippets, loadSourceCheck } from '../parts.ts'
import { configWithRowIds } from '../row-config.ts'
import { referencesSentBody } from '../sent-body.ts'
import type { SnippetPhases } from './snippets.ts'

const phaseNames = ['certificate', 'rewrite', 'access', 'header_filter', 'body_filter', 'log'] as const

export function snippetPlugin(name: string, priority: number, purpose: string): Plugin {
  const snippets = (phase: string, description: string) => {
    const format = (source: string) => validateSnippet(name, phase, source)
    // Code can have secrets in it.
    return described(
      list(text({ required: false, format, warn }), { ...required, default: [], redact: maskAll }),
      description,
    )
  }
  return defineShippedPlugin({
    name,
    about: { group: 'Run Lua', purpose, usualFields: ['access', 'header_filter'] },
    priority,
    traits: {
      role: 'unknown',
      isCustomCode: true,
      harmlessValues: {
        'config.ws_handshake': harmlessOnlyIfUnset,
        'config.ws_client_frame': harmlessOnlyIfUnset,
        'config.ws_upstream_frame': harmlessOnlyIfUnset,
        'config.ws_close': harmlessOnlyIfUnset,
      },
    },
    checkStored: ({ certificate }) =>
      Array.isArray(certificate) && certificate.length > 0 ? certificatePhaseMessage : undefined,
    rewritesFirst: ({ rewrite }) => Array.isArray(rewrite) && rewrite.length > 0,
    hasAccess: ({ access }) => Array.isArray(access) && access.length > 0,
    readsBodyLate: ({ header_filter, body_filter, log }) =>
      [header_filter, body_filter, log].some((code) => Array.isArray(code) && code.length > 0),
    readsSentBody: memoize(({ header_filter, body_filter, log }: JsonObject) =>
      [header_filter, body_filter, log].flat().some(referencesSentBody),
    ),
    configOfRow: (config, row) => (usesPluginRow(config) ? configWithRowIds(row)(config) : config),
    example: { access: ['kong.service.request.set_header("X-Example", "1")'] },
    schema: {
      fields: {
        ...notForConsumers,
        ...forAllProtocols,
        config: record({
          certificate: withoutEffect(
            snippets('certificate', certificatePhaseMessage),
            'Lua does not run during TLS handshakes, so the list must be empty',
          ),
          rewrite: snippets(
            'rewrite',
            'Lua code that runs before routing, including for requests that match no route. It runs only in a global configuration.',
          ),
          access: snippets('access', 'Lua code that runs before the request is sent to the service.'),
          header_filter: snippets(
            'header_filter',
            'Lua code that runs before the response headers are sent to the client.',
          ),
          body_filter: snippets('body_filter', 'Lua code that runs for each chunk of the response body.'),
          log: snippets('log', 'Lua code that runs after the response has been sent.'),
        }),
      },
      entity_checks: [{ at_least_one_of: phaseNames.map((phase) => `config.${phase}`) }],
    },
    open: (host) => lazyPhases(host, name),
  })
}

/**
 * Equal configurations share their compiled code, unless the code uses `kong.plugin`, which exposes the id of
 * its plugin row.
 */
const usesPluginRow = memoize((config: JsonObject) =>
  stringsIn(config).some((source) => /kong\.plugin\b/.test(source)),
)

function warn(source: string): string | undefined {
  return loadSourceCheck().warnOfLua(source)
}

const certificatePhaseMessage = 'Lua does not run in the certificate phase'

function validateSnippet(plugin: string, phase: string, source: string): Fault | undefined {
  if (phase === 'certificate') return new Fault('plugin', certificatePhaseMessage)
  const reason = loadSnippets().findSyntaxError(source)
  return reason === undefined ? undefined : new Fault('plugin', `error parsing ${plugin}: ${reason}`)
}

function lazyPhases(host: NodeHost, name: string): SnippetPhases {
  let loaded: SnippetPhases | undefined
  const phases = () => (loaded ??= loadSnippets().snippetPhases(host, name))
  return {
    rewrite: (request, config, tools) => phases().rewrite(request, config, tools),
    access: (request, config, tools) => phases().access(request, config, tools),
    headers: (response, config, request) => phases().headers(response, config, request),
    log: (record, config, request) => phases().log(record, config, request),
    logs: (config) => config.log.length > 0,
    stop: async () => loaded?.stop(),
  }
}
