// The state of the cluster, which all views share. One event stream reports changes and failures at once;
// polls bring the numbers.
import { batch, computed, effect, signal } from '@preact/signals'
import type { MemberDetails, MemberList, MemberState, ShownEvent } from '../../../reports/cluster-activity.ts'
import { asFailure, copyPosition, denial, read, request, token } from './admin-client.ts'
import { after, now, Repeater } from './clock.ts'
import { readEvents } from './event-stream.ts'
import { clearNames, updateName } from './names.ts'
import { canRead } from './rights.ts'

export const pollMs = 2000
/** `/health` needs neither the datastore nor other nodes, so a node that takes longer hangs. */
const healthLimitMs = 3000
/** Least time between two reloads of a view for changes. */
const revisionGapMs = 250
/** After so many events of one transaction, the stream starts again behind it. */
const eventsMax = 200

export const cluster = signal<MemberList | undefined>(undefined)

/** Rises when the configuration has changed, or may have. */
export const revision = signal(0)

/** Time of the last answer, while this page's node does not answer. */
export const cutOffSince = signal<number | undefined>(undefined)

export const isDatastoreAway = signal(false)

/** A node that lacks a change of the poll before is late. Newer ones may be on their way. */
const previousHead = signal(0)

/**
 * Without those that have left, by zone and name. Data planes come last, so that a failed control plane is
 * named first.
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
export const lateNodes = computed(() => nodes.value.filter(isLate))
export const resumedNodes = computed(() => nodes.value.filter(({ resumed_at }) => resumed_at !== null))
export const agreeing = computed(() => nodes.value.length - failedNodes.value.length - lateNodes.value.length)

/** The node that serves this page. */
export const ownNode = computed(() => nodes.value.find(({ name }) => name === cluster.value?.node))

/** `host:port` for plain HTTP. A control plane without a proxy names a node that has one. */
export const proxyAddress = computed(() => {
  const own = ownNode.value
  const isIdle = own?.role === 'control_plane' && !own.proxy_port
  const other = isIdle ? nodes.value.find(({ proxy_port }) => proxy_port) : undefined
  if (!other) return `${location.hostname}:${own?.proxy_port ?? 8000}`
  const host = hostOf(other)
  return `${other.role === 'data_plane' && host.includes(':') ? `[${host}]` : host}:${other.proxy_port}`
})

/** The address of a data plane has no port. */
export function hostOf({ role, address }: MemberDetails): string {
  return role === 'data_plane' ? address : address.replace(/:\d+$/, '')
}

function isLate({ status, answers, applied }: MemberDetails): boolean {
  return status !== 'failed' && (!answers || (applied ?? 0) < previousHead.value)
}

/** The newest position that the stream has brought. */
const streamed = signal(0)

/**
 * The states that the stream has brought since the last poll began, by name. The poll's response may be
 * older.
 */
const streamedStates = new Map<string, MemberState>()

/** The Admin API would refuse each poll, and log that. */
const isRefused = computed(() => denial.value !== undefined || !canRead.value)

const members = new Repeater(async () => {
  streamedStates.clear()
  const list = await read<MemberList>('/cluster').catch(() => undefined)
  if (list)
    batch(() => {
      previousHead.value = Math.min(cluster.peek()?.head ?? 0, list.head)
      // The stream may be broken without a sign, or refused.
      if (list.head > Math.max(streamed.peek(), cluster.peek()?.head ?? list.head)) revision.value++
      cluster.value = withStreamedStates(list)
    })
  return isRefused.peek() ? undefined : pollMs
})

/** Also for this page's own writes, since the stream may be broken. */
export function reloadViews(): void {
  members.run()
  revision.value++
}

export function followCluster(): void {
  const health = watchHealth()
  const stream = watchEvents(health.run)
  effect(() => {
    if (isRefused.value) return
    void token.value
    for (const repeater of [members, health, stream]) repeater.run()
  })
}

function watchHealth(): Repeater {
  let answeredAt = now.peek()
  return new Repeater(async () => {
    try {
      const signal = AbortSignal.timeout(healthLimitMs)
      const { body } = await request<{ datastore: { reachable: boolean } }>('GET', '/health', { signal })
      answeredAt = now.peek()
      isDatastoreAway.value = !body.datastore.reachable
      cutOffSince.value = undefined
      if (body.datastore.reachable) leaveCopy()
    } catch (error) {
      if (asFailure(error).isPassing) cutOffSince.value = answeredAt
    }
    return pollMs
  })
}

/** The views may show rows of the local copy, which the datastore can have changed since. */
function leaveCopy(): void {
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
      else if (event.position - event.first < eventsMax) updateName(event)
      else ending.abort()
      reload.run()
    }).catch(() => undefined)
    const delayMs = ending.signal.aborted ? 0 : 1000
    ending.abort()
    onEnd()
    return isRefused.peek() ? undefined : delayMs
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
