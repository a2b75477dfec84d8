// Finds the consumer whom a question names, and lets a worker answer: it has the tables and the plugins of
// real requests.
import type { Row } from '../../base/json.ts'
import type { TrafficNodes } from '../../cluster/traffic-nodes.ts'
import { DoesNotExist } from '../../datastore/rows/errors.ts'
import type { Store } from '../../datastore/rows/store.ts'
import { gatewayTables } from '../../model/stored.ts'
import { consumer as apiConsumer } from '../../model/tables/consumer.ts'
import type { Table } from '../../model/tables/define.ts'
import { isUuid } from '../../model/tables/uuid.ts'
import type { WorkerPool } from '../../node/workers/worker-pool.ts'
import type { Asker, RequestExplanation, RequestQuestion } from '../../reports/request-explanation.ts'

/**
 * @param others  given on a node without a proxy. If none of them answers, the explanation has no targets.
 * @throws {DoesNotExist} for an unknown consumer, {WorkerFailed}
 */
export async function explain(
  asked: RequestQuestion & Asker,
  store: Store,
  workers: WorkerPool,
  others?: TrafficNodes,
): Promise<RequestExplanation> {
  const told = await others?.explain(asked)
  if (told) return told
  const { consumer: name, ...question } = asked
  if (name === undefined) return workers.explain({ ...question, consumers: undefined })
  const find = async (entity: Table): Promise<Row | null> => {
    const withId = isUuid(name) ? await store.read(entity, { id: name }) : null
    return withId ?? store.read(entity, { username: name })
  }
  const [service, api] = await Promise.all([gatewayTables.consumers, apiConsumer].map(find))
  if (!service && !api) throw new DoesNotExist(`there is no consumer ${name}`, 'consumer', name, undefined)
  return workers.explain({ ...question, consumers: { service: service ?? null, api: api ?? null } })
}
