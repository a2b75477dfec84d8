// Reads from the kernel how much nodes send to each other. Relays would count that too, but would delay the
// probes.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'

/** Bytes of TCP payload that each open socket has sent, by its two addresses. */
export type SentBytes = ReadonlyMap<string, number>

/** A hundred nodes have 10,000 sockets, and each has a line of some 600 bytes. */
const limits = { maxBuffer: 2 ** 27, timeout: 60_000 }

/** Reads both ends of all connections to `addresses`. Returns undefined on a machine without `ss`. */
export async function readSentBytes(addresses: readonly string[]): Promise<SentBytes | undefined> {
  const listed = await promisify(execFile)('ss', ['-tinHO', 'state', 'established'], limits).catch(
    () => undefined,
  )
  if (!listed) return undefined
  const sent = new Map<string, number>()
  for (const line of listed.stdout.split('\n')) {
    const ends = line.trim().split(/\s+/, 4).slice(2)
    if (ends.some((end) => addresses.includes(end)))
      sent.set(ends.join(' '), Number(/bytes_sent:(\d+)/.exec(line)?.[1] ?? 0))
  }
  return sent
}

/** Misses the bytes of connections that were closed between the readings. */
export function sentBetween(before: SentBytes, after: SentBytes): number {
  return [...after].reduce((sum, [socket, bytes]) => sum + bytes - (before.get(socket) ?? 0), 0)
}
