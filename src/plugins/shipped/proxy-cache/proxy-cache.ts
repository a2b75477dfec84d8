// Serves repeated requests from an in-memory cache.

import { SharedCache } from '../../../base/threads/shared-cache.ts'
import { warnOfJoined } from '../../../model/checks/joined-entries.ts'
import {
  added,
  described,
  flag,
  integer,
  list,
  record,
  required,
  text,
  withoutEffect,
} from '../../../model/fields.ts'
import { smallBodyBytes, uncountedHold } from '../../api/body-hold.ts'
import { holdBodyOf, type TypedRowsRequest } from '../../api/internal-request.ts'
import type { NodeHost } from '../../api/node-host.ts'
import type { NodeTools, TypedTools } from '../../api/node-tools.ts'
import { type AccessTools, andThen, Refusal } from '../../api/plugin.ts'
import type { PluginHeaders, PluginRequest } from '../../api/request.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { isSourceFinal } from '../../api/substitute.ts'
import { PerRequest } from '../../kit/per-request.ts'
import { fieldName, forAllProtocols } from '../../kit/schema-fields.ts'
import { adminRoutes } from './admin-routes.ts'
import { type Directives, directivesOf, isFresh } from './cache-control.ts'
import {
  type CacheKeys,
  cacheKeysOf,
  describeKeys,
  type KeyConfig,
  resourceOf,
  varyValueOf,
} from './cache-key.ts'
import { type CachedResponse, isKept, readResponse, showResponse } from './cached-response.ts'
import { locatedResources } from './located-resources.ts'
import { notModified } from './not-modified.ts'
import { queryHandlers } from './purges.ts'
import {
  configuredFreshness,
  defaultTtlSeconds,
  ResponseRecorder,
  type StorageConfig,
} from './response-recorder.ts'

const methods = ['HEAD', 'GET', 'POST', 'PATCH', 'PUT'] as const

export const proxyCache = defineShippedPlugin({
  name: 'proxy-cache',
  about: {
    group: 'Respond without the service',
    purpose: 'Serves repeated requests from a cache.',
    usualFields: ['strategy', 'cache_ttl', 'content_type', 'cache_control'],
  },
  // Runs after authentication, limits and transformers.
  priority: 100,
  traits: {
    role: 'intercepts',
    dependsOnTraffic: true,
    plainFields: ['content_type', 'vary_query_params', 'vary_headers', 'memory.dictionary_name'],
  },
  streams: 'skips',
  foresees: true,
  needsVariant: true,
  needsFinalRequest: true,
  schema: {
    fields: {
      ...forAllProtocols,
      config: record({
        strategy: described(
          text({ ...required, one_of: ['memory'] }),
          'Where responses are stored. Each node caches them in its own memory.',
        ),
        response_code: described(
          list(integer(100, 900), { ...required, default: [200, 301, 404], len_min: 1 }),
          'The response status codes to cache.',
        ),
        request_method: described(
          list(text({ one_of: methods }), { ...required, default: ['GET', 'HEAD'] }),
          'The request methods whose responses are cached.',
        ),
        content_type: described(
          list(text(), { ...required, default: ['text/plain', 'application/json'] }),
          'The `Content-Type` values of responses to cache.',
        ),
        cache_ttl: described(
          { type: 'integer', default: defaultTtlSeconds, gt: 0 },
          'How long a response stays fresh, in seconds.',
        ),
        storage_ttl: described(
          { type: 'integer' },
          'Seconds after which a response is evicted, even if it is still fresh or a client accepts stale responses.',
        ),
        cache_control: described(
          flag(false),
          "Honors the client's `Cache-Control` header, and uses the response's `Cache-Control`, `Expires` and `Age` headers to determine how long it stays fresh.",
        ),
        ignore_uri_case: described(
          { type: 'boolean', required: false, default: false },
          'Lets paths that differ only in case share a cached response.',
        ),
        vary_query_params: described(
          list(text({ warn: warnOfJoined('name') })),
          'The query parameters to include in the cache key. If the list is empty or not set, all are included.',
        ),
        vary_headers: described(
          list(text({ format: fieldName })),
          'Request headers that are always part of the cache key.',
        ),
        response_headers: record({
          age: described({ type: 'boolean', default: true }, 'Sends the `Age` header with cached responses.'),
          'X-Cache-Status': described(
            { type: 'boolean', default: true },
            'Sends the `X-Cache-Status` header, which shows whether the response came from the cache.',
          ),
          'X-Cache-Key': described(
            { type: 'boolean', default: true },
            'Sends the `X-Cache-Key` header, which identifies a cached response in the Admin API.',
          ),
        }),
        memory: record({
          dictionary_name: withoutEffect(
            text({ ...required, default: 'kong_db_cache' }),
            'each node has a single cache for all names',
          ),
        }),
        // The field has no default, since Kong 3.9 would reject a dump that has it.
        invalidation: described(
          added(text({ one_of: ['node', 'cluster'] })),
          'Whether a write invalidates cached responses only on the node that proxied it, which is the default, or on all nodes.',
        ),
      }),
    },
    // Kong's schema document lists its check of `dictionary_name`, which every name passes here.
    entity_checks: [{ custom_entity_check: { field_sources: ['config'] }, check: () => undefined }],
  },
  adminRoutes,
  answers: queryHandlers,
  open: ({ clock, invalidate, responseCache: cache }) => ({
    access(request, config, tools) {
      if (isSourceFinal(request)) return undefined
      const outcome: Outcome = { status: 'Bypass' }
      outcomes.set(request, outcome)
      const consult = () => consultCache({ request, config, tools, outcome }, { clock, invalidate, cache })
      // The key must be computed from the final request, so the lookup is deferred if custom code runs later.
      // A dry run (`troop explain`) cannot defer it.
      if (!(tools as AccessTools as NodeTools).precedesCode || tools.explain) return consult()
      request.lastAccess = consult
      return undefined
    },
    headers({ headers }, { response_headers }, request) {
      const outcome = outcomes.get(request)
      if (!outcome) return
      const shown = request.incoming.headers.has('kong-debug') ? allShown : response_headers
      const { status, key, ageSeconds } = outcome
      if (shown['X-Cache-Status']) headers.set('X-Cache-Status', status)
      if (shown['X-Cache-Key'] && key !== undefined) headers.set('X-Cache-Key', key)
      if (shown.age && ageSeconds !== undefined) headers.set('Age', String(ageSeconds))
    },
  }),
})

interface CacheConfig extends KeyConfig, StorageConfig {
  readonly request_method: readonly string[]
  readonly invalidation: 'node' | 'cluster' | null
}

interface CacheAccess {
  readonly request: TypedRowsRequest
  readonly config: CacheConfig
  readonly tools: TypedTools
  readonly outcome: Outcome
}

/**
 * On a hit, sets the cached response as a substitute for the service. Otherwise it records the service's
 * response.
 */
function consultCache(
  { request, config, tools, outcome }: CacheAccess,
  { clock, invalidate, cache }: Pick<NodeHost, 'clock' | 'invalidate'> & { readonly cache: SharedCache },
): undefined | Promise<undefined> {
  const directives = config.cache_control ? directivesOf(request.incoming.headers) : noDirectives
  const isClustered = config.invalidation === 'cluster'
  if (isWrite(request, config.request_method))
    watchWrite(request, cache, isClustered ? invalidate : undefined)
  if (!isCacheable(request, config.request_method, directives)) return undefined
  const { purges } = cache
  const id = tools.plugin.id
  return andThen(keysOf(request, config, tools), (keys) => {
    tools.explain?.(describeKeys(keys, config))
    const { key, found } = findResponse(cache, keys)
    outcome.key = key
    const version = cache.versionOf(resourceOf(request))
    const epoch = isClustered ? cache.epoch : undefined
    const storedSeconds = found ? Math.max(0, Math.floor((clock.now() - found.storedAtMs) / 1000)) : 0
    const isUsable =
      found?.version === version &&
      found.epoch === epoch &&
      isKept(storedSeconds, config.storage_ttl) &&
      isSameVariant(found, request)
    if (isUsable && isFresh(configuredFreshness(found, config), storedSeconds, directives)) {
      const unchanged = notModified(request, found)
      // A hit is a complete copy in memory, so it counts against the body memory budget. The service's
      // response would be streamed instead.
      const hold = unchanged || found.body.length <= smallBodyBytes ? uncountedHold : holdBodyOf(request)
      if (!hold.keep(found.body.length) && !directives.has('only-if-cached')) return undefined
      request.substitute = {
        kind: 'cache',
        plugin: tools.plugin.name,
        show: () => showResponse(found, key),
        answer() {
          // The gateway counts the body again when it responds.
          hold.release()
          Object.assign(outcome, { status: 'Hit', ageSeconds: found.initialAgeSeconds + storedSeconds })
          return unchanged ?? { status: found.status, headers: found.headers, body: found.body }
        },
      }
      return undefined
    }
    if (directives.has('only-if-cached')) {
      outcomes.set(request, undefined)
      throw notCached
    }
    // Without `storage_ttl`, Kong evicts a response as soon as it is stale.
    const isRefresh = isUsable && (config.storage_ttl !== null || storedSeconds < found.ttlSeconds)
    request.observeResponse(
      new ResponseRecorder({
        request,
        config,
        cache,
        keys,
        purges,
        version,
        epoch,
        plugin: id,
        askedAt: clock.monotonic(),
        nowMs: () => clock.now(),
        onStored(storedKey) {
          outcome.key = storedKey
          outcome.status = isRefresh ? 'Refresh' : 'Miss'
        },
      }),
    )
    return undefined
  })
}

/** A service can change whether a response is public, so the newer of the two possible responses counts. */
function findResponse(cache: SharedCache, { own, shared }: CacheKeys) {
  const found = readResponse(cache, own)
  const common = shared === own ? undefined : readResponse(cache, shared)
  return common?.isPublic && !(found && found.askedAt > common.askedAt)
    ? { key: shared, found: common }
    : { key: own, found }
}

/** The result of the cache lookup, which clients see in response headers. */
interface Outcome {
  status: 'Hit' | 'Miss' | 'Refresh' | 'Bypass'
  key?: string
  ageSeconds?: number
}

const outcomes = new PerRequest<Outcome | undefined>()

const allShown = { age: true, 'X-Cache-Status': true, 'X-Cache-Key': true }

const noDirectives: Directives = new Map()

/**
 * Requests with a longer body are not cached: the client must send the body each time, so the cache would
 * save little.
 */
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

/** RFC 9111, 5.2.1.7. */
const notCached = new Refusal(504, 'The response is not in the cache')

const safeMethods = ['GET', 'HEAD', 'OPTIONS', 'TRACE']

/** A method whose responses are cached counts as a read, such as POST for a search. */
function isWrite({ method }: PluginRequest, cached: readonly string[]): boolean {
  return !safeMethods.includes(method) && !cached.includes(method)
}

/**
 * A write that succeeds invalidates the stored responses of its resource (RFC 9111, 4.4). So does a write
 * without a response, since the service may have applied it. With `onOtherNodes`, it also invalidates the
 * URLs in its response headers, both as the service sends them and as plugins rewrite them.
 */
function watchWrite(
  request: TypedRowsRequest,
  cache: SharedCache,
  onOtherNodes?: NodeHost['invalidate'],
): void {
  const invalidate = (resources: readonly string[]) => {
    const hashes = [...new Set(resources)].map(SharedCache.hashOf)
    for (const hash of hashes) cache.outdateHash(hash)
    return onOtherNodes?.(hashes)
  }
  const invalidateTarget = () => invalidate([resourceOf(request)])
  request.onUnanswered = invalidateTarget
  request.observeResponse({
    onHead(status, headers) {
      if (status >= 400) return
      const resources = [resourceOf(request), ...(onOtherNodes ? locatedResources(request, headers) : [])]
      const confirmed = invalidate(resources)
      if (!confirmed) return
      const invalidateEdited = (edited: PluginHeaders) => {
        const added = locatedResources(request, edited).filter((one) => !resources.includes(one))
        return added.length > 0 ? Promise.all([confirmed, invalidate(added)]) : confirmed
      }
      request.delayHead = invalidateEdited
    },
    onData() {},
    onEnd() {},
  })
}

function keysOf(request: TypedRowsRequest, config: KeyConfig, { plugin, catalog, groups }: AccessTools) {
  const { consumer } = request
  return andThen(consumer && groups ? groups.of(catalog, consumer) : [], (rows) =>
    andThen(bodyOf(request), (body) => cacheKeysOf(request, config, String(plugin.id), body, rows)),
  )
}

/** The body can be the client's, or one that a plugin has set. */
function bodyOf(request: PluginRequest): Buffer | Promise<Buffer> {
  return request.incoming.body || request.headers.has('content-length') ? request.readBody() : noBytes
}

const noBytes = Buffer.alloc(0)

/** Compares the headers that the upstream listed in `Vary`. */
function isSameVariant({ vary }: CachedResponse, request: PluginRequest): boolean {
  return Object.entries(vary).every(([name, text]) => varyValueOf(request, name) === text)
}
