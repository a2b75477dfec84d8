// Commands from the command line to a running node, and their client.
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { z } from 'zod'
import { type Clock, withTimeout } from '../../base/clock.ts'
import { parseAddress } from '../../base/net/address.ts'
import { RpcConnection } from '../../base/rpc/rpc.ts'
import { rejectionJumpList } from '../../reports/cluster-activity.ts'
import { copyStep, copyStepRequest } from '../../reports/copy-comparison.ts'
import { copyState } from '../../reports/copy-state.ts'
import { logReach } from '../../reports/log-reach.ts'
import {
  accessDifference,
  type ConsistencyReport,
  clusterPositions,
  consistencyReport,
  degradedNode,
  failedNodes,
  keyHolders,
  nodeReachability,
  verifyRequest,
} from '../../reports/node-reports.ts'
import { requestExplanation, requestToExplain } from '../../reports/request-explanation.ts'
import { rowProblem } from '../../reports/row-problem.ts'
import { ControlAway } from './errors.ts'
import { readControlAccess } from './token.ts'

/** Wire format: members are only ever added. */
const nodeStatus = z.object({
  pid: z.int(),
  version: z.string(),
  name: z.string(),
  uptimeMs: z.number(),
  /** False while the node starts or stops. */
  ready: z.boolean(),
  /** True after `troop drain`. */
  draining: z.boolean().exactOptional(),
  /** Why startup is blocked; missing unless the node is waiting for the datastore. */
  waitsFor: z.string().exactOptional(),
  /** Last applied position of the log; null before the first load. */
  position: z.int().nullable(),
  /** Threads that are `hanging` can't be terminated and keep their connections. */
  workers: z.object({ running: z.int(), wanted: z.int(), hanging: z.int().exactOptional() }),
  /** Bound addresses by setting. */
  listeners: z.record(z.string(), z.string()),
  /** Description without secrets. */
  datastore: z.string(),
  datastoreAnswers: z.boolean(),
  /** Only on a data plane: the name of its control plane (`carrier`), or why it is not connected to one. */
  link: z
    .object({
      carrier: z.string().exactOptional(),
      failure: z.object({ message: z.string(), hint: z.string().exactOptional() }).exactOptional(),
    })
    .exactOptional(),
  /** Only on a data plane that is not registered yet. Null if it has restarted since it got its sponsor. */
  sponsor: z.string().nullable().exactOptional(),
  /** The unregistered data planes that this node sponsors (vouches for during an outage). */
  sponsored: z.array(z.string()).exactOptional(),
  /** Why the node cannot use a database server that is reachable, or can only read from it. */
  datastoreFault: z.object({ condition: z.string(), message: z.string(), hint: z.string() }).exactOptional(),
  /** Why the node responds to all requests with 503: it cannot register. A restart does not fix that. */
  excluded: z.object({ message: z.string(), hint: z.string().exactOptional() }).exactOptional(),
  /** Time since the node last confirmed that it misses no change; null if it has not since it loaded. */
  freshnessMs: z.number().nullable().exactOptional(),
  copy: copyState.exactOptional(),
  /** How far back the change history goes. Missing until it has been read from the datastore. */
  history: logReach.exactOptional(),
  /** Stored rows that the node can't run, and certificates that have expired or expire soon. */
  problems: z.array(rowProblem).readonly().exactOptional(),
  /** Missing unless requested with `comparesAccess`. */
  accessDifferences: z.array(accessDifference).exactOptional(),
  /** Other running nodes that advertise the address of this one. Requested with `comparesAccess`, too. */
  sameAddress: z.array(z.string()).exactOptional(),
  /** Other nodes that cannot run a row. Requested with `comparesAccess`, too. */
  unableNodes: z.array(degradedNode).exactOptional(),
  /** Routes whose rejections have jumped, which is not a problem. Requested with `comparesAccess`, too. */
  rejectionJumps: rejectionJumpList.exactOptional(),
  /** True if a supervisor or a container may own the process. */
  foreground: z.boolean().exactOptional(),
  /** The id of the active key of the keyring, without which the node cannot start again. */
  activeKey: z.string().exactOptional(),
  /** Environment variables that a restart keeps. */
  variables: z.record(z.string(), z.string()).exactOptional(),
})
export type NodeStatus = z.infer<typeof nodeStatus>

/** Settings that changed: `applied` by the reload, or waiting for a `restart`. */
const reloaded = z.object({
  applied: z.array(z.string()),
  restart: z.array(z.string()),
  /** Custom plugins whose code changed. */
  plugins: z.array(z.string()).exactOptional(),
  /** The configuration file that the node has read; null if it was started without one. */
  path: z.string().nullable().exactOptional(),
})
export type Reloaded = z.infer<typeof reloaded>

const stopping = z.object({
  /** True if the node stays registered instead of leaving the cluster. */
  pauses: z.boolean(),
  /** Time for which the node still accepts requests. */
  delayMs: z.number().exactOptional(),
})
export type Stopping = z.infer<typeof stopping>

/**
 * With `triesLogin`, the node first tests whether Postgres accepts its login. With `comparesAccess`, it
 * queries the other nodes for their access settings. Health probes use neither.
 */
const statusParams = z
  .object({ triesLogin: z.boolean().optional(), comparesAccess: z.boolean().optional() })
  .nullish()

const nodeReplies = z.record(
  z.string(),
  z.union([z.object({ error: z.string() }), z.object({ value: z.unknown() })]),
)

/** First message on every connection. */
export const hello = z.object({ token: z.string(), protocol: z.literal(1) })

/** A node's result in `troop cluster verify`: its consistency report, or an error message. */
export type VerifyReport = { readonly value: ConsistencyReport } | { readonly error: string }

/** The node is on this machine: if it takes longer, it is hung or has exited. */
const connectTimeoutMs = 5000
const replyTimeoutMs = 5000
/** Every worker loads and checks new plugins. */
const reloadTimeoutMs = 60_000
/**
 * For replies of all nodes. The reachability test takes the longest: up to 20 s if a node does not respond.
 */
const clusterTimeoutMs = 25_000
/** The steps of a rotation take up to 42 s, after the datastore has stored the key. */
const rotateTimeoutMs = 90_000
/** Each removal is a transaction, and a disconnected site can leave a thousand failed nodes. */
const removalTimeoutMs = 300_000

export interface ControlCommand {
  readonly params?: z.ZodType
  readonly reply: z.ZodType
  /** Default: `replyTimeoutMs`. A `limitMs` among the parameters is added to it. */
  readonly timeoutMs?: number
  /** True if a node accepts the command while it starts. */
  readonly isAllowedDuringStartup?: boolean
}

/** The commands that a node executes for the command line. */
export const controlCommands = {
  status: { params: statusParams, reply: nodeStatus, isAllowedDuringStartup: true },
  /** Changes nothing if it fails. */
  reload: { reply: reloaded, timeoutMs: reloadTimeoutMs },
  /** Makes the readiness probes fail. The node keeps serving. */
  drain: { reply: z.null(), isAllowedDuringStartup: true },
  /** Begins to stop the node, and returns once it has decided whether it leaves the cluster. */
  stop: { reply: stopping, isAllowedDuringStartup: true },
  /** Like `stop`, after `proxy.drain_delay` has passed and open requests have finished. */
  quit: { reply: stopping, isAllowedDuringStartup: true },
  /** Returns true if `stop` would keep the node registered now, instead of leaving the cluster. */
  wouldPause: { reply: z.boolean() },
  /**
   * Returns each node's log position. A data plane rejects this command, like all commands about other nodes.
   */
  positions: { reply: clusterPositions, timeoutMs: clusterTimeoutMs },
  /** Takes the place of `positions` on a data plane, and lists only that node. */
  ownPosition: { reply: clusterPositions, timeoutMs: clusterTimeoutMs },
  /** Measures each pair of nodes in both directions. */
  reachability: { reply: z.array(nodeReachability).readonly(), timeoutMs: clusterTimeoutMs },
  /** Reports what would happen to a request. */
  explain: { params: requestToExplain, reply: requestExplanation, timeoutMs: clusterTimeoutMs },
  /** Compares the cached data of every node with the datastore. */
  verify: { params: verifyRequest, reply: nodeReplies.transform(parseReports), timeoutMs: clusterTimeoutMs },
  /** Compares the next rows in the local copy of every node with the datastore. */
  compareCopies: { params: copyStepRequest, reply: copyStep, timeoutMs: clusterTimeoutMs },
  /** Removes a node from the cluster; with `prune` from the member list too. False if it is unknown. */
  forceLeave: { params: z.object({ name: z.string().min(1), prune: z.boolean() }), reply: z.boolean() },
  /** Removes the failed nodes that do not respond, and returns all failed ones. */
  removeFailed: { params: z.object({ prune: z.boolean() }), reply: failedNodes, timeoutMs: removalTimeoutMs },
  /** Replaces the cluster key in the datastore, and on all nodes. */
  rotateKey: { reply: keyHolders, timeoutMs: rotateTimeoutMs },
} satisfies Record<string, ControlCommand>

type Commands = typeof controlCommands
type ParamsOf<Command> = Command extends { params: infer Schema } ? z.output<Schema> : undefined
type Method<Params, Reply> = undefined extends Params
  ? (params?: Params) => Promise<Reply>
  : (params: Params) => Promise<Reply>

/** The node's side of the commands. */
export type ControlMethods = {
  readonly [Name in keyof Commands]: Method<ParamsOf<Commands[Name]>, z.input<Commands[Name]['reply']>>
}

export type ControlClient = {
  readonly [Name in keyof Commands]: Method<ParamsOf<Commands[Name]>, z.output<Commands[Name]['reply']>>
} & { close(): Promise<void> }

/** Fits the reachability of about 270 nodes, the largest reply. */
export const replyBytesMax = 8 << 20

/**
 * Connects to a node and authenticates.
 * @param file  address and token, written by the node
 * @throws {ControlAway} if the node does not respond
 * @throws {ControlRefused} if this user may not read the token; a RemoteError with the same code if it is
 *   wrong
 */
export async function connectControl(file: string, clock: Clock): Promise<ControlClient> {
  const access = await readControlAccess(file)
  if (!access) throw new ControlAway(file, new Error('the node is not accepting commands yet'))
  const { address, token } = access
  const connection = new RpcConnection(await dial(address, clock), {
    clock,
    frameBytesMax: replyBytesMax,
    handle: () => {
      throw new Error('the command line has no methods')
    },
  })
  try {
    await connection.call('hello', { token, protocol: 1 }, replyTimeoutMs)
  } catch (error) {
    await connection.stop()
    throw error
  }
  const methods = Object.entries<ControlCommand>(controlCommands).map(([name, command]) => {
    const { reply, timeoutMs = replyTimeoutMs } = command
    const call = async (params?: { readonly limitMs?: number }) =>
      reply.parse(await connection.call(name, params, timeoutMs + (params?.limitMs ?? 0)))
    return [name, call]
  })
  return { ...Object.fromEntries(methods), close: () => connection.stop() }
}

/**
 * An invalid report of one node, perhaps of another version, does not hide the others.
 * @returns null for a node that expects another step
 */
function parseReports(replies: z.infer<typeof nodeReplies>): Record<string, VerifyReport | null> {
  const reports = Object.entries(replies).map(([name, reply]) => {
    if ('error' in reply) return [name, reply]
    if (reply.value === null) return [name, null]
    const { data } = consistencyReport.safeParse(reply.value)
    return [name, data ? { value: data } : { error: 'this version cannot understand its response' }]
  })
  return Object.fromEntries(reports)
}

async function dial(text: string, clock: Clock): Promise<Socket> {
  const address = parseAddress(text)
  if (!address) throw new ControlAway(text, new Error('this is not an address'))
  const socket = connect(address)
  const timeout = () => new Error(`no response within ${connectTimeoutMs} ms`)
  try {
    await withTimeout(clock, connectTimeoutMs, once(socket, 'connect'), timeout)
  } catch (cause) {
    socket.destroy()
    throw new ControlAway(text, cause)
  }
  return socket.setNoDelay(true)
}
