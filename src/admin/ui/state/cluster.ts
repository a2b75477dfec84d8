// The state of the cluster, which all views share. One event stream reports changes and failures at once;
// polling updates the numbers.
import { batch, computed, effect, signal } from '@preact/signals'
import type { MemberDetails, MemberList, MemberState, ShownEvent } from '../../../reports/cluster-activity.ts'
import { asFailure, authError, copyPosition, read, request, token } from './admin-client.ts'
import { after, now, Repeater } from './clock.ts'
import { readEvents } from './event-stream.ts'
import { clearNames, updateName } from './names.ts'
import { canRead } from './rights.ts'

export const pollMs = 2000
/**
 * `/health` needs neither the datastore nor other nodes, so a node that takes longer counts as unresponsive.
 */
const healthLimitMs = 3000
/** The minimum time between two view reloads that are triggered by changes. */
const revisionGapMs = 250
/** After this many events of one transaction, the stream reconnects to skip the rest of it. */
const maxEventsPerChange = 200

export const cluster = signal<MemberList | undefined>(undefined)

/** Incremented when the configuration has changed, or may have. */
export const revision = signal(0)

/** While the node that serves this page is unreachable: the time of its last response. */
export const nodeUnreachableSince = signal<number | undefined>(undefined)

export const isDatastoreUnreachable = signal(false)

/**
 * The newest change number at the previous poll. A node that lacks it is lagging, whereas newer changes may
 * still be in transit.
 */
const previousHead = signal(0)

/**
 * The nodes that have not left the cluster, sorted by zone and name. Data planes come last, so that a failed
 * control plane is listed first.
 */
export const nodes = computed(() =>
  (cluster.value?.data ?? [])
    .filter(({ status }) => status !== 'left')
    .sort(
      (a, b) =>
        Number(a.role === 'data_plane') - Number(b.role === 'data_plane') ||
        (a.zone ?? '').localeCompare(b.zone ?? '') ||
        a.name.localeCompare(b.name),
    ),
)
export const failedNodes = computed(() => nodes.value.filter(({ status }) => status === 'failed'))
export const laggingNodes = computed(() => nodes.value.filter(isLagging))
/** The nodes that started from their local copy of the configuration, without Postgres. */
export const resumedNodes = computed(() => nodes.value.filter(({ resumed_at }) => resumed_at !== null))
export const inSyncCount = computed(
  () => nodes.value.length - failedNodes.value.length - laggingNodes.value.length,
)

/** The node that serves this page. */
export const ownNode = computed(() => nodes.value.find(({ name }) => name === cluster.value?.node))

/**
 * The proxy's `host:port` for plain HTTP. On a control plane without a proxy, this is the address of another
 * node that has one.
 */
export const proxyAddress = computed(() => {
  const own = ownNode.value
  const hasNoProxy = own?.role === 'control_plane' && !own.proxy_port
  const other = hasNoProxy ? nodes.value.find(({ proxy_port }) => proxy_port) : undefined
  if (!other) return `${location.hostname}:${own?.proxy_port ?? 8000}`
  const host = hostOf(other)
  return `${other.role === 'data_plane' && host.includes(':') ? `[${host}]` : host}:${other.proxy_port}`
})

/** The address of a data plane has no port. */
export function hostOf({ role, address }: MemberDetails): string {
  return role === 'data_plane' ? address : address.replace(/:\d+$/, '')
}

function isLagging({ status, answers, applied }: MemberDetails): boolean {
  return status !== 'failed' && (!answers || (applied ?? 0) < previousHead.value)
}

/** The newest position that the stream has delivered. */
const streamed = signal(0)

/**
 * The states that the stream has delivered since the last poll began, by name. The poll's response may be
 * older.
 */
const streamedStates = new Map<string, MemberState>()

/**
 * True without permission to read. Polling then stops, since the Admin API would reject and log each request.
 */
const isUnauthorized = computed(() => authError.value !== undefined || !canRead.value)

const members = new Repeater(async () => {
  streamedStates.clear()
  const list = await read<MemberList>('/cluster').catch(() => undefined)
  if (list)
    batch(() => {
      previousHead.value = Math.min(cluster.peek()?.head ?? 0, list.head)
      // Reload the views if the poll shows a change that the stream missed. The stream may have broken
      // silently, or been rejected.
      if (list.head > Math.max(streamed.peek(), cluster.peek()?.head ?? list.head)) revision.value++
      cluster.value = withStreamedStates(list)
    })
  return isUnauthorized.peek() ? undefined : pollMs
})

/** Reloads all views. Also called after this page's own writes, since the stream may be broken. */
export function reloadViews(): void {
  members.run()
  revision.value++
}

export function followCluster(): void {
  const health = watchHealth()
  const stream = watchEvents(health.run)
  effect(() => {
    if (isUnauthorized.value) return
    void token.value
    for (const repeater of [members, health, stream]) repeater.run()
  })
}

function watchHealth(): Repeater {
  let respondedAt = now.peek()
  return new Repeater(async () => {
    try {
      const signal = AbortSignal.timeout(healthLimitMs)
      const { body } = await request<{ datastore: { reachable: boolean } }>('GET', '/health', { signal })
      respondedAt = now.peek()
      isDatastoreUnreachable.value = !body.datastore.reachable
      nodeUnreachableSince.value = undefined
      if (body.datastore.reachable) stopUsingLocalCopy()
    } catch (error) {
      if (asFailure(error).isTransient) nodeUnreachableSince.value = respondedAt
    }
    return pollMs
  })
}

/**
 * Called when the datastore is reachable again. Reloads the views, which may show stale rows from the node's
 * local copy.
 */
function stopUsingLocalCopy(): void {
  if (copyPosition.peek() === undefined) return
  copyPosition.value = undefined
  reloadViews()
}

function watchEvents(onEnd: () => void): Repeater {
  const reload = new Repeater(() => {
    reloadViews()
    return new Promise((resolve) => after(revisionGapMs, () => resolve(undefined)))
  })
  return new Repeater(async () => {
    const ending = new AbortController()
    // Browsers allow six connections to a server, for all tabs together.
    document.addEventListener('visibilitychange', () => ending.abort(), { signal: ending.signal })
    await readEvents('/cluster/events?members=true', ending.signal, (name, data) => {
      if (name === 'member') return setMember(data as MemberState)
      const event = data as ShownEvent
      streamed.value = name === 'change' ? event.position : 0
      if (name !== 'change') clearNames()
      else if (event.position - event.first < maxEventsPerChange) updateName(event)
      else ending.abort()
      reload.run()
    }).catch(() => undefined)
    const delayMs = ending.signal.aborted ? 0 : 1000
    ending.abort()
    onEnd()
    return isUnauthorized.peek() ? undefined : delayMs
  })
}

function setMember(state: MemberState): void {
  streamedStates.set(state.name, state)
  const list = cluster.peek()
  if (list) cluster.value = withStreamedStates(list)
  members.run()
}

function withStreamedStates(list: MemberList): MemberList {
  return { ...list, data: list.data.map((one) => ({ ...one, ...streamedStates.get(one.name) })) }
}
