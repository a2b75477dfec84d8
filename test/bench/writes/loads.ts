// The rows of the benchmark.
import { applyWriters, deckWriters } from './file-writers.ts'
import type { Load } from './load.ts'
import { consumerWriters, tokenWriters } from './request-writers.ts'

export const loads: readonly Load[] = [
  { id: 'one', name: 'One writer', prepare: consumerWriters({ writers: 1, nodes: 1 }) },
  { id: 'ten', name: 'Ten writers, one node', prepare: consumerWriters({ writers: 10, nodes: 1 }) },
  { id: 'spread', name: 'Ten writers, all nodes', prepare: consumerWriters({ writers: 10, nodes: 3 }) },
  {
    id: 'hundred',
    name: 'A hundred writers, one node',
    prepare: consumerWriters({ writers: 100, nodes: 1 }),
  },
  { id: 'tokens', name: 'OAuth tokens', prepare: tokenWriters({ writers: 10, nodes: 3 }) },
  { id: 'deck', name: 'deck sync', isFile: true, program: 'deck', prepare: deckWriters },
  { id: 'apply', name: 'troop config apply', isFile: true, prepare: applyWriters },
]

export function loadOf(id: string): Load {
  const load = loads.find((one) => one.id === id)
  if (load !== undefined) return load
  throw new Error(`--only: expected ${loads.map((one) => one.id).join(', ')}, got "${id}"`)
}
