// Copies bytes unchanged between two connections, in both directions.
import type { Socket } from 'node:net'
import type { Clock, Timer } from '../../base/clock.ts'
import { cutOff, resetSocket } from '../../base/os/socket-reset.ts'
import { type PipeDeps, pipeSocket } from '../outbound/socket-pipe.ts'

/** The byte counters are polled this often per idle timeout, so the timeout fires up to a quarter late. */
const checksPerIdleTime = 4

/**
 * Resolves when both sockets are closed. A side that has half-closed its connection can still receive.
 * @param idleMs  both are closed after this time without a byte in either direction
 */
export async function relay(
  client: Socket,
  upstream: Socket,
  idleMs: number,
  deps: PipeDeps & { readonly clock: Clock },
): Promise<void> {
  const sockets = [client, upstream]
  const timer = whenIdle(sockets, idleMs, deps.clock, () => {
    // A stalled transfer must not look complete.
    for (const socket of sockets) cutOff(socket)
  })
  await Promise.all([forward(client, upstream, deps), forward(upstream, client, deps)])
  timer.cancel()
}

/** Resolves when `from` is closed. After a graceful close, `to` still gets all remaining bytes. */
async function forward(from: Socket, to: Socket, deps: PipeDeps): Promise<void> {
  pipeSocket(from, to, deps)
  await waitForClose(from)
  if (from.readableEnded) to.destroySoon()
  else resetSocket(to)
}

/** Unlike `once` of node:events, it does not reject on an error. */
export function waitForClose(socket: Socket): Promise<void> {
  return new Promise((resolve) => (socket.closed ? resolve() : socket.once('close', () => resolve())))
}

function whenIdle(sockets: readonly Socket[], idleMs: number, clock: Clock, onIdle: () => void): Timer {
  const countBytes = () => sockets.reduce((sum, { bytesRead }) => sum + bytesRead, 0)
  const checkLater = (bytesBefore: number, idleChecks: number): Timer =>
    clock.after(Math.ceil(idleMs / checksPerIdleTime), () => {
      const bytes = countBytes()
      const checks = bytes === bytesBefore ? idleChecks + 1 : 0
      if (checks === checksPerIdleTime) onIdle()
      else timer = checkLater(bytes, checks)
    })
  let timer = checkLater(countBytes(), 0)
  return { cancel: () => timer.cancel() }
}
