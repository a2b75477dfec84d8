// Checks that a node's ports are free. Workers share ports with SO_REUSEPORT, so a second node could silently
// take half of the connections. An exclusive bind detects that.

import { execFile } from 'node:child_process'
import type { ListenOptions } from 'node:net'
import { promisify } from 'node:util'
import { codeOf } from '../../base/errors.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { formatAddress } from '../../base/net/address.ts'
import type { Listener } from '../../base/net/listener.ts'
import { isUdp } from '../../base/net/listener.ts'
import { bindOptions, canBind, tryPort } from '../../base/os/port.ts'
import type { Config } from '../../settings/config.ts'
import { adminSettings, clusterListeners, listenersOf } from '../../settings/listeners.ts'
import { PortTaken, type TakenPort } from './errors.ts'

type ListenersBySetting = Readonly<Record<string, Listener | readonly Listener[]>>

/** Returns the TCP listeners without which a node does not start. */
export function requiredListeners(config: Config): ListenersBySetting {
  return {
    proxy_listen: config.proxy_listen,
    proxy_listen_ssl: config.proxy_listen_ssl,
    stream_listen: config.stream_listen?.filter((listener) => !isUdp(listener)) ?? [],
    ...adminAddresses(config),
    ...Object.fromEntries(clusterListeners[config.role].map((name) => [name, config[name]])),
    cluster_listen_rpc: config.cluster_listen_rpc,
  }
}

/** The addresses of the Admin APIs that must be free, by setting. */
export function adminAddresses(config: Config): Readonly<Record<string, readonly Listener[]>> {
  const names = [...adminSettings, 'status_listen'] as const
  const required = names.filter((name) => config[name] && !isOptional(config, name))
  return Object.fromEntries(required.map((name) => [name, listenersOf(config, [name])]))
}

/**
 * True for `admin_listen` at its default. Another program may already use that port, which was fine for older
 * versions, so it must not prevent startup.
 */
export function isOptional({ derived }: Config, setting: string): boolean {
  return setting === 'admin_listen' && derived.includes(setting)
}

/** @throws {PortTaken} with all settings and addresses that can't be bound */
export async function requireFreePorts(listeners: ListenersBySetting): Promise<void> {
  const taken = await findTaken(listeners)
  if (taken.length > 0) throw new PortTaken(taken)
}

/** @throws {PortTaken} with the ports that a new process has no permission to open, whether in use or not */
export async function requirePermittedPorts(listeners: ListenersBySetting): Promise<void> {
  const forbidden = await findTaken(listeners, requirePermitted)
  if (forbidden.length > 0) throw new PortTaken(forbidden)
}

/**
 * A capability from `setcap` is lost when the process changes its user, but each new Node process has it
 * again, so the bind is retried in a child process.
 */
async function requirePermitted(options: ListenOptions): Promise<void> {
  const error = await tryPort(options).catch((thrown) => thrown)
  if (codeOf(error) !== 'EACCES') return
  const script = `net.createServer().on('error', (error) => console.log(error.code))
    .listen(${JSON.stringify(options)}, () => process.exit())`
  const { stdout } = await promisify(execFile)(process.execPath, ['--eval', script])
  if (stdout.trim() === 'EACCES') throw error
}

async function findTaken(
  listeners: ListenersBySetting,
  attempt: (options: ListenOptions) => Promise<unknown> = tryPort,
): Promise<TakenPort[]> {
  const taken: TakenPort[] = []
  for (const [setting, value] of Object.entries(listeners)) {
    for (const address of [value].flat()) {
      await attempt({ ...bindOptions(address), exclusive: true }).catch((error) => {
        taken.push({ setting, address: formatAddress(address), code: codeOf(error) ?? 'unknown' })
      })
    }
  }
  return taken
}

/**
 * Returns the `udp` entries of `stream_listen` that can be bound, with the system's choice for port 0.
 * With `kong_env`, the others are only logged, since an unused entry must not prevent startup.
 * @throws {PortTaken}
 */
export async function freeUdpListeners(config: Config, logger: Logger): Promise<Listener[]> {
  await using sockets = new AsyncDisposableStack()
  const free: Listener[] = []
  const taken: TakenPort[] = []
  for (const listener of config.stream_listen?.filter(isUdp) ?? []) {
    const { bindUdp } = await import('../../base/os/udp-socket.ts')
    await bindUdp(listener, false).then(
      (socket) => free.push({ ...listener, port: sockets.use(socket).address().port }),
      (error) =>
        taken.push({
          setting: 'stream_listen',
          address: `${formatAddress(listener)} udp`,
          code: codeOf(error) ?? 'unknown',
        }),
    )
  }
  if (taken.length === 0) return free
  const error = new PortTaken(taken)
  if (!config.kong_env) throw error
  logger.error('a UDP port is not opened', { error })
  return free
}

/** Returns `wanted`, or 1 if threads can't share a port on this platform. */
export async function listenersOnOnePort(wanted: number, canReuse = canReusePort): Promise<number> {
  return wanted === 1 || (await canReuse()) ? wanted : 1
}

/** SO_REUSEPORT exists on Linux, the BSDs and some others. */
function canReusePort(): Promise<boolean> {
  return canBind({ host: '127.0.0.1', port: 0, reusePort: true })
}
