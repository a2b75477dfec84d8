// For how long a worker's event loop does nothing else: while it takes a part of all APIs, all that the seed
// still has to do, and one change.
import { systemClock } from '../../../src/base/clock.ts'
import type { Row } from '../../../src/base/json.ts'
import { packRows } from '../../../src/catalog/packed-rows.ts'
import { WorkerCatalog } from '../../../src/catalog/worker-catalog.ts'
import { type CatalogMessage, openLink } from '../../../src/catalog/worker-link.ts'
import { Router } from '../../../src/kong08/routing/router.ts'
import { RouteTables } from '../../../src/proxy/routing/plans/route-tables.ts'

export interface Taken {
  readonly partsMs: readonly number[]
  readonly seedMs: number
  readonly changesMs: readonly number[]
}

/** As the agent hands them out. */
const partRows = 200

/** Tables that change together, as `populate` and `populateRoutes` fill them. */
export type TakenRows = keyof typeof kinds

export async function taking(kind: TakenRows, count: number, changes: number): Promise<Taken> {
  const { agent, worker: end } = openLink()
  const { projections, tables } = kinds[kind]
  const worker = new WorkerCatalog({
    end,
    projections: projections(),
    clock: systemClock,
    maxBytes: 1_000_000,
  })
  const counts = new BigInt64Array(agent.counts)
  const take = (message: CatalogMessage): number => {
    agent.port.postMessage(message)
    Atomics.add(counts, 0, 1n)
    const began = systemClock.monotonic()
    try {
      // Takes what was posted, as every lookup does.
      worker.position()
    } catch {
      // There is nothing to answer from before the seed.
    }
    return systemClock.monotonic() - began
  }
  const partsMs: number[] = []
  for (const [entity, rowOf] of Object.entries(tables)) {
    for (let first = 0; first < count; first += partRows) {
      const rows = Array.from({ length: Math.min(partRows, count - first) }, (_, i) => rowOf(first + i, ''))
      for (const part of packRows(entity, rows)) partsMs.push(take({ kind: 'rows', ...part }))
    }
  }
  const seedMs = take({ kind: 'snapshot', position: 1, patches: [] })
  const changesMs = Array.from({ length: changes }, (_, n) => {
    const [entity, rowOf] = Object.entries(tables)[n % Object.keys(tables).length] as [string, typeof apiOf]
    const row = rowOf((n * 997) % count, `/${n}`)
    return take({
      kind: 'changes',
      position: n + 2,
      operations: [],
      patches: [{ entity, id: String(row.id), row }],
    })
  })
  worker.close()
  agent.port.close()
  return { partsMs, seedMs, changesMs }
}

const idOf = (table: number, i: number) => `0000000${table}-0000-4000-8000-${String(i).padStart(12, '0')}`

function apiOf(i: number, path: string): Row {
  return {
    id: idOf(0, i),
    name: `api-${i}`,
    created_at: 1_700_000_000_000,
    request_host: i % 3 === 0 ? `host-${i}.example.com` : i % 3 === 1 ? `*.wild-${i}.example.com` : null,
    request_path: i % 3 === 2 ? `/team-${i % 100}/service-${i}` : null,
    upstream_url: `http://127.0.0.1:8080${path}`,
    preserve_host: false,
    strip_request_path: false,
  }
}

/** Of the model's rows, what the tables look at. */
const common = { created_at: 1_700_000_000, tags: ['team-a'], enabled: true }

const kinds = {
  APIs: { projections: () => ({ apis: new Router() }), tables: { apis: apiOf } },
  'routes, services and plugins': {
    projections: () => new RouteTables().projections,
    tables: {
      gateway_services: (i: number, path: string): Row => ({
        id: idOf(1, i),
        ...common,
        name: `service-${i}`,
        protocol: 'http',
        host: '127.0.0.1',
        port: 80,
        path: path || null,
      }),
      gateway_routes: (i: number, path: string): Row => ({
        id: idOf(2, i),
        ...common,
        name: `route-${i}`,
        protocols: ['http', 'https'],
        service: idOf(1, i),
        hosts: [`service-${i}.example.com`],
        paths: [`/v1${path}`],
        regex_priority: 0,
      }),
      gateway_plugins: (i: number, path: string): Row => ({
        id: idOf(3, i),
        ...common,
        name: 'correlation-id',
        route: idOf(2, i),
        protocols: ['http', 'https'],
        config: { header_name: 'Kong-Request-ID', generator: `uuid${path}` },
      }),
    },
  },
}
