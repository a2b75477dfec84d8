// Makes two network namespaces the zones `ams` and `fra`, with a round trip of 40 ms between them. A program
// delays the packets, since not every kernel has netem. The zones' addresses exist only in the namespaces.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { requireNamespaces } from '../programs/namespaces.ts'
import { requireProgram, skipWithout } from '../programs/program.ts'
import { runProgram } from '../programs/run-program.ts'
import { nextEvent } from '../wait.ts'

export const zones = ['ams', 'fra'] as const
export type Zone = (typeof zones)[number]

export const roundTripMs = 40

const prefixes = { ams: '10.1', fra: '10.2' }

/** @param host  the last two octets; default: those of the zone's machine */
export function addressIn(zone: Zone, host = '0.11'): string {
  return `${prefixes[zone]}.${host}`
}

export function rangeOf(zone: Zone): string {
  return `${addressIn(zone, '0.0')}/16`
}

/** Skips the tests of `context` if this machine cannot link zones or cut them apart. */
export function requireZoneLink(context: Mocha.Context): void {
  requireNamespaces(context)
  for (const program of ['python3', 'nft']) requireProgram(context, program)
  if (!existsSync('/dev/net/tun')) skipWithout(context, '/dev/net/tun')
}

/**
 * Each namespace gets all addresses of its zone. Stop the link before the namespaces end.
 * @param pids  the pid of a process in each namespace
 */
export async function linkZones(pids: Readonly<Record<Zone, string>>): Promise<{ stop(): Promise<void> }> {
  const script = join(import.meta.dirname, 'long_link.py')
  const relay = spawn('unshare', ['--net', 'python3', script, String(roundTripMs / 2), ...zones], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  const ended = once(relay, 'exit')
  const stop = async () => {
    relay.stdin.end()
    await ended
  }
  try {
    await nextEvent(relay.stdout, 'data')
    for (const zone of zones) {
      await ip(String(relay.pid), `link set dev ${zone} netns ${pids[zone]}`)
      // The long queue loses no packet while the relay waits for a core.
      await ip(pids[zone], `link set dev ${zone} mtu 9000 txqueuelen 10000 up`)
      await ip(pids[zone], `address add ${addressIn(zone)}/14 dev ${zone}`)
      await ip(pids[zone], `route add local ${rangeOf(zone)} dev lo src ${addressIn(zone)}`)
    }
    return { stop }
  } catch (error) {
    await stop()
    throw error
  }
}

function ip(pid: string, command: string): Promise<string> {
  return runProgram('nsenter', '--net', '--target', pid, 'ip', ...command.split(' '))
}
