// Measures the bytes that survive a worker's young collections. V8 moves them to the old generation, where
// they stay until a full collection. The count does not depend on the load of the machine.
import type { NodeProcess } from './node-process.ts'

/** Returns a `Launch.through` that makes V8 print each collection. `NODE_OPTIONS` rejects that flag. */
export function tracingCollections(...flags: readonly string[]): string[] {
  return ['sh', '-c', `exec "$0" --trace-gc-nvp ${flags.join(' ')} "$@"`]
}

/**
 * Returns the bytes that the node's only worker has promoted during `work`. Full collections are left out,
 * since one of them also promotes the requests that were open at any time while it was marking.
 * @throws {Error} if no thread has collected its garbage
 */
export async function promotedDuring(node: NodeProcess, work: () => Promise<unknown>): Promise<number> {
  const from = node.output.length
  await work()
  // Newer versions of V8 print JSON in place of `name=value`.
  const youngCollection = /^\[(\d+:\w+).*\bgc(?:=|": ?")s\b.*\bpromoted(?:=|": ?)(\d+)/gm
  const collections = node.output.slice(from).matchAll(youngCollection)
  const threads = [...Map.groupBy(collections, ([, isolate]) => isolate).values()]
  // The worker collects far more often than the other threads.
  const [worker] = threads.sort((a, b) => b.length - a.length)
  if (!worker) throw new Error('the node has printed no garbage collection')
  return worker.reduce((sum, [, , bytes]) => sum + Number(bytes), 0)
}
