// Collects the items of one event loop iteration, so that they cost one message between threads.
import { yieldToEventLoop } from '../../base/event-loop.ts'

export function batcher<Item>(send: (items: readonly Item[]) => void): (item: Item) => void {
  let items: Item[] = []
  const flush = () => {
    const batch = items
    items = []
    send(batch)
  }
  return (item) => {
    if (items.push(item) === 1) void yieldToEventLoop().then(flush)
  }
}
