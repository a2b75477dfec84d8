// The plugin host of a gateway that runs outside of a node: it has one thread, no cluster and no limits.
import { LogCapture } from '../base/logs/log-capture.ts'
import { unlimitedMemory } from '../base/threads/memory-budget.ts'
import { SharedCache, sharedCacheBuffer } from '../base/threads/shared-cache.ts'
import { NodePermits } from '../limits/concurrency/node-permits.ts'
import { LocalCounters, localCountersBuffer } from '../limits/counters/local-counters.ts'
import { CallBudget } from '../plugins/api/call-budget.ts'
import type { Writer } from '../plugins/api/host.ts'
import type { NodeHost } from '../plugins/api/node-host.ts'
import { PluginCounters } from '../plugins/api/plugin-counters.ts'
import { defaultLuaOptions } from '../plugins/lua/pdk/lua-thread.ts'
import { singleNodeCluster, singleThreadPermits } from './single-thread-permits.ts'

/** The number of identifiers that the rate limit counters can track at once. */
const countedMax = 1000

const responseCacheBytes = 16 * 2 ** 20

interface StandaloneHostOptions extends Pick<NodeHost, 'logger' | 'clock' | 'random'> {
  readonly responseCache?: SharedCache | undefined
}

/** Its writer has no store, and its `writeLines` discards the lines. */
export function standaloneHost({
  logger,
  clock,
  random,
  responseCache = new SharedCache(sharedCacheBuffer(responseCacheBytes)),
}: StandaloneHostOptions): NodeHost {
  const local = new LocalCounters({ buffer: localCountersBuffer(countedMax), owner: 1, clock, logger })
  const counters = { local, cluster: local }
  const pluginCounters = new PluginCounters()
  return {
    logger,
    clock,
    random,
    counters,
    windowCounters: counters,
    pluginCounters,
    permits: singleThreadPermits(new NodePermits(singleNodeCluster, clock)),
    calls: new CallBudget({ callsMax: Infinity, counters: pluginCounters, logger, clock }),
    memory: unlimitedMemory,
    cacheShare: 1,
    responseCache,
    logCapture: new LogCapture(clock),
    lua: defaultLuaOptions(),
    validationBudget: 1_000_000,
    traceSamplingRate: 1,
    verifiesLogReceivers: true,
    authorities: undefined,
    outgoingProxy: undefined,
    lookup: undefined,
    errorTemplates: undefined,
    kongConfiguration: undefined,
    writer: noWriter,
    tables: [],
    publicPorts: new Map(),
    retired: new Promise(() => {}),
    trusts: () => false,
    readVault: () => ({ variable: undefined, value: undefined }),
    clusterId: () => undefined,
    connectionCounts: () => ({}),
    hasUpstream: () => false,
    isUpstreamDown: () => false,
    isForCustomPlugin: () => false,
    watchRows: () => () => {},
    async invalidate() {},
    writeLines() {},
    reportFault() {},
    countVariant() {},
    countDiverted() {},
  }
}

/** A writer that finds no rows and rejects inserts. */
export const noWriter: Writer = {
  read: async () => null,
  update: async () => false,
  insert: async () => {
    throw new Error('this proxy has no store')
  },
  exchange: async () => null,
  remove: async () => false,
}
