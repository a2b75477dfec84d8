// Requests the activation of a keyring key, and waits for it to finish. The node continues even if the
// response is lost, and `fetch` waits only five minutes for one. In that case the outcome is read from
// `GET /keyring`.
import { systemClock as clock } from '../../base/clock.ts'
import { describeError, TroopError } from '../../base/errors.ts'
import type { ActivationResponse, KeyringReport } from '../../reports/keyring.ts'
import type { MemberPosition } from '../../reports/node-reports.ts'
import { type AdminAccess, callAdmin, failureOf, type Reply } from '../admin-client.ts'
import { type Delivery, deliveryOf } from '../admin-command.ts'
import { describeProgress } from './keyring-messages.ts'

export interface ActivationOptions {
  /** Null switches the keyring off. */
  readonly id: string | null
  /** The position of the previous activation. */
  readonly after: number
  /**
   * If the response is lost: how long to keep polling without a sign of progress, and then how long to wait
   * for the nodes.
   */
  readonly patienceMs: number
  /** Called with the current step, about once per second. */
  readonly report: (step: string) => void
}

export interface ActivationResult {
  readonly position: number
  /** Null if the response was lost. */
  readonly cluster_key_replaced: boolean | null
  readonly delivery: Delivery
}

type Member = Pick<MemberPosition, 'name' | 'status' | 'applied'>

const intervalMs = 1000

/** A poll queries all nodes, and waits for those that hang. */
const pollLimitMs = 15_000

/** These statuses prove that nothing has changed. A 503 or a proxy's 504 may follow the commit. */
const rejectionStatuses = [400, 401, 403, 404, 409, 429]

/** @throws {AdminFailed} if nothing has changed, or an error with the code `outcome-unknown` */
export async function activate(admin: AdminAccess, options: ActivationOptions): Promise<ActivationResult> {
  const reply = await post(admin, options).catch((error) => describeError(error))
  if (typeof reply === 'string') {
    const position = await waitForEnd(admin, options, reply)
    return { position, cluster_key_replaced: null, delivery: await waitForNodes(admin, options, position) }
  }
  if (reply.status !== 200) throw failureOf(admin.url, reply)
  return {
    position: Number(reply.headers.get('X-Troop-Position')),
    cluster_key_replaced: (reply.body as ActivationResponse).cluster_key_replaced,
    delivery: deliveryOf(reply),
  }
}

async function post(admin: AdminAccess, options: ActivationOptions): Promise<Reply> {
  const responded = new AbortController()
  void showProgress(admin, options, responded.signal)
  try {
    return await callAdmin(admin, '/keyring/activate', {
      body: { key: options.id ?? 'none' },
      accepts: rejectionStatuses,
    })
  } finally {
    responded.abort()
  }
}

async function showProgress(admin: AdminAccess, { after, report }: ActivationOptions, signal: AbortSignal) {
  await clock.sleep(intervalMs, signal)
  while (!signal.aborted) {
    const state = await poll<KeyringReport>(admin, '/keyring', signal)
    if (state?.activation) report(describeProgress(state.activation))
    else if (state && state.position > after) report('Waiting for the nodes')
    await clock.sleep(intervalMs, signal)
  }
}

/**
 * Returns the position of the activation.
 * @param reason  why there is no response
 */
async function waitForEnd(admin: AdminAccess, options: ActivationOptions, reason: string): Promise<number> {
  const { id, after, patienceMs, report } = options
  let seenAtMs = clock.monotonic()
  // Behind a load balancer, another node may respond, which sees the activation only after its commit.
  while (true) {
    const state = await poll<KeyringReport>(admin, '/keyring')
    if (state && state.position > after && state.active === id) return state.position
    if (state?.activation) seenAtMs = clock.monotonic()
    else if (clock.monotonic() - seenAtMs >= patienceMs) break
    report(state?.activation ? describeProgress(state.activation) : 'Waiting for the outcome')
    await clock.sleep(intervalMs)
  }
  throw new TroopError('outcome-unknown', `the activation is not confirmed: ${reason}`, {
    hint: 'the activation is atomic: check "troop keyring list" and the node\'s log, and run it again',
  })
}

async function waitForNodes(
  admin: AdminAccess,
  { patienceMs, report }: ActivationOptions,
  position: number,
): Promise<Delivery> {
  const endMs = clock.monotonic() + patienceMs
  let delivery: Delivery = { applied: 0, nodes: 1, lagging: [] }
  while (true) {
    const page = await poll<{ data: readonly Member[] }>(admin, '/cluster/positions')
    if (page) delivery = deliveryAt(position, page.data)
    if (delivery.applied === delivery.nodes || clock.monotonic() >= endMs) return delivery
    report('Waiting for the nodes')
    await clock.sleep(intervalMs)
  }
}

function deliveryAt(position: number, members: readonly Member[]): Delivery {
  const present = members.filter(({ status }) => status !== 'left')
  const lagging = present.filter(({ applied }) => (applied ?? 0) < position).map(({ name }) => name)
  return { applied: present.length - lagging.length, nodes: present.length, lagging }
}

/** Returns undefined after any failure, since waiting writes can keep a node too busy to respond. */
async function poll<Body>(admin: AdminAccess, path: string, stop?: AbortSignal): Promise<Body | undefined> {
  const signal = AbortSignal.any([AbortSignal.timeout(pollLimitMs), ...(stop ? [stop] : [])])
  return callAdmin(admin, path, { signal }).then(
    ({ body }) => body as Body,
    () => undefined,
  )
}
