/**
 * Yields to the event loop, so that this thread can do other work, such as handling messages from other
 * nodes.
 */
export function yieldToEventLoop(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}
