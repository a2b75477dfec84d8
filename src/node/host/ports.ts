// Checks that a node's ports are free. Workers share ports with SO_REUSEPORT, so a second node could silently
// take half of the connections. An exclusive bind detects that.

import { codeOf } from '../../base/errors.ts'
import { formatAddress } from '../../base/net/address.ts'
import type { Listener } from '../../base/net/listener.ts'
import { bindOptions, canBind, tryPort } from '../../base/os/port.ts'
import { PortTaken, type TakenPort } from './errors.ts'

/**
 * @param listeners  addresses by setting
 * @throws {PortTaken} with all settings and addresses that can't be bound
 */
export async function requireFreePorts(
  listeners: Readonly<Record<string, Listener | readonly Listener[]>>,
): Promise<void> {
  const taken: TakenPort[] = []
  for (const [setting, value] of Object.entries(listeners)) {
    for (const address of [value].flat()) {
      await tryPort({ ...bindOptions(address), exclusive: true }).catch((error) => {
        taken.push({ setting, address: formatAddress(address), code: codeOf(error) ?? 'unknown' })
      })
    }
  }
  if (taken.length > 0) throw new PortTaken(taken)
}

/** Returns `wanted`, or 1 if threads can't share a port on this platform. */
export async function listenersOnOnePort(wanted: number, canReuse = canReusePort): Promise<number> {
  return wanted === 1 || (await canReuse()) ? wanted : 1
}

/** SO_REUSEPORT exists on Linux, the BSDs and some others. */
function canReusePort(): Promise<boolean> {
  return canBind({ host: '127.0.0.1', port: 0, reusePort: true })
}
