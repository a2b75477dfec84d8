// Answers repeated requests from memory.
import type { JsonObject } from '../../base/json.ts'
import { SharedCache, sharedCacheBuffer } from '../../base/shared-cache.ts'
import { Fault } from '../../gateway/fault.ts'
import { flag, integer, list, record, required, text } from '../../gateway/fields.ts'
import { PerRequest } from '../per-request.ts'
import { andThen, definePlugin, type PluginAnswer, type PluginRequest } from '../plugin.ts'
import { fieldName, forAllProtocols } from '../schema-fields.ts'
import { type Directives, directivesOf, isFresh } from './cache-control.ts'
import { cacheKeyOf } from './cache-key.ts'
import { type CachedResponse, readResponse } from './cached-response.ts'
import { headerText, ResponseRecorder, usualTtl } from './response-recorder.ts'

/** Enough for a single thread. */
const ownBytes = 16 * 2 ** 20

/** The memory has no other name, as a node has one. */
const memoryName = 'kong_db_cache'

const methods = ['HEAD', 'GET', 'POST', 'PATCH', 'PUT'] as const

export const proxyCache = definePlugin({
  name: 'proxy-cache',
  // Runs after authentication, limits and transformers.
  priority: 100,
  foresees: true,
  schema: {
    fields: {
      ...forAllProtocols,
      config: record({
        strategy: text({ ...required, one_of: ['memory'] }),
        response_code: list(integer(100, 900), { ...required, default: [200, 301, 404], len_min: 1 }),
        request_method: list(text({ one_of: methods }), { ...required, default: ['GET', 'HEAD'] }),
        content_type: list(text(), { ...required, default: ['text/plain', 'application/json'] }),
        cache_ttl: { type: 'integer', default: usualTtl, gt: 0 },
        storage_ttl: { type: 'integer' },
        cache_control: flag(false),
        ignore_uri_case: { type: 'boolean', required: false, default: false },
        vary_query_params: list(text()),
        vary_headers: list(text({ format: fieldName })),
        response_headers: record({
          age: { type: 'boolean', default: true },
          'X-Cache-Status': { type: 'boolean', default: true },
          'X-Cache-Key': { type: 'boolean', default: true },
        }),
        memory: record({ dictionary_name: text({ ...required, default: memoryName }) }),
      }),
    },
    entity_checks: [{ custom_entity_check: { field_sources: ['config'] }, check: checkMemory }],
  },
  open: ({ clock, responseCache: cache = new SharedCache(sharedCacheBuffer(ownBytes)) }) => ({
    access(request, config, { plugin }) {
      const directives = config.cache_control ? directivesOf(request.incoming.headers) : noDirectives
      const outcome: Outcome = { status: 'Bypass' }
      outcomes.set(request, outcome)
      if (!isCacheable(request, config.request_method, directives)) return undefined
      const { purges } = cache
      const id = plugin.id as string
      return andThen(bodyOf(request), (body): PluginAnswer | undefined => {
        const key = cacheKeyOf(request, config, id, body)
        outcome.key = key
        const found = readResponse(cache, key)
        const isKnown = found !== undefined && isSameVariant(found, request)
        const ageSeconds = found ? Math.max(0, Math.floor((clock.now() - found.storedAtMs) / 1000)) : 0
        const ttlSeconds = config.cache_control ? found?.ttlSeconds : config.cache_ttl
        if (isKnown && isFresh(ageSeconds, ttlSeconds ?? usualTtl, directives)) {
          Object.assign(outcome, { status: 'Hit', ageSeconds })
          return { status: found.status, headers: found.headers, body: found.body }
        }
        if (directives.has('only-if-cached')) {
          outcomes.set(request, undefined)
          return notCached(request)
        }
        request.observeResponse(
          new ResponseRecorder({
            ...{ request, config, cache, key, purges, plugin: id, nowMs: () => clock.now() },
            onStored() {
              outcome.status = isKnown ? 'Refresh' : 'Miss'
            },
          }),
        )
        return undefined
      })
    },
    headers({ headers }, { response_headers: shown }, request) {
      const outcome = outcomes.get(request)
      if (!outcome) return
      const { status, key, ageSeconds } = outcome
      if (shown['X-Cache-Status']) headers.set('X-Cache-Status', status)
      if (shown['X-Cache-Key'] && key !== undefined) headers.set('X-Cache-Key', key)
      if (shown.age && ageSeconds !== undefined) headers.set('Age', String(ageSeconds))
    },
  }),
})

/** Clients see it in headers. */
interface Outcome {
  status: 'Hit' | 'Miss' | 'Refresh' | 'Bypass'
  key?: string
  ageSeconds?: number
}

const outcomes = new PerRequest<Outcome | undefined>()

const noDirectives: Directives = new Map()

/** A request has to send a longer body each time, so the cache would save little. */
const requestBytesMax = 64 * 1024

function isCacheable(
  { method, incoming: { headers, body } }: PluginRequest,
  methods: readonly string[],
  directives: Directives,
): boolean {
  return (
    methods.includes(method) &&
    !headers.has('upgrade') &&
    (body === null || Number(headers.get('content-length') ?? Infinity) <= requestBytesMax) &&
    !directives.has('no-store') &&
    !directives.has('no-cache')
  )
}

/** RFC 9111, 5.2.1.7, with the text that Kong has for each 504. */
function notCached({ id }: PluginRequest): PluginAnswer {
  return { status: 504, body: `The upstream server is timing out\nrequest_id: ${id}\n` }
}

/** The body can be the client's, or one that a plugin has set. */
function bodyOf(request: PluginRequest): Buffer | Promise<Buffer> {
  return request.incoming.body || request.headers.has('content-length') ? request.readBody() : noBytes
}

const noBytes = Buffer.alloc(0)

/** Compares the headers that the upstream named in `Vary`. */
function isSameVariant({ vary }: CachedResponse, request: PluginRequest): boolean {
  return Object.entries(vary).every(([name, text]) => headerText(request, name) === text)
}

function checkMemory({ config }: JsonObject): Fault | undefined {
  const { dictionary_name: name } = ((config as JsonObject).memory ?? {}) as JsonObject
  return name === memoryName ? undefined : new Fault('plugin', `missing shared dict '${name}'`)
}
