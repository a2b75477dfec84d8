// V8 forgets the hidden class of the objects that `process.nextTick` creates whenever a full garbage
// collection finds no such object alive. After a few such collections, it gives up optimizing their creation,
// and a tick costs five times as much. The streams of sockets and bodies use `nextTick` for each request.
import { executionAsyncResource } from 'node:async_hooks'

const keptTicks: object[] = []

/** Keeps one tick object alive for the lifetime of this thread. */
export function keepTickShape(): void {
  process.nextTick(() => keptTicks.push(executionAsyncResource()))
}
