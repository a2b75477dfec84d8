// Defines a query to all nodes, once for both the node that sends it and the nodes that reply.
import type { z } from 'zod'
import type { NodeReply } from '../reports/node-reports.ts'
import type { QueryHandlers, QueryOptions } from './cluster-query.ts'
import type { DeliveryReport } from './delivery/acknowledgements.ts'

export interface QueryableCluster {
  queryAll(method: string, params: unknown, options?: QueryOptions): Promise<ReadonlyMap<string, NodeReply>>
}

/** Method and schemas are a wire format: fields may only be added, with a default for older nodes. */
export class QueryDefinition<Params extends z.ZodType, Result extends z.ZodType> {
  readonly #method: string
  readonly #params: Params
  readonly #result: Result

  constructor(method: string, params: Params, result: Result) {
    this.#method = method
    this.#params = params
    this.#result = result
  }

  /**
   * Sends the query to all nodes, this one included.
   * @returns the results by node; undefined for a node that does not reply, is too old, or replies in another
   *   format
   */
  async queryAll(
    cluster: QueryableCluster,
    params: z.input<Params>,
    options?: QueryOptions,
  ): Promise<Map<string, z.output<Result> | undefined>> {
    const replies = await cluster.queryAll(this.#method, params, options)
    const parse = (reply: NodeReply) =>
      'value' in reply ? this.#result.safeParse(reply.value).data : undefined
    return new Map([...replies].map(([node, reply]) => [node, parse(reply)]))
  }

  /** @param handler  returns null while this node cannot provide a result */
  handleWith(
    handler: (params: z.output<Params>) => z.input<Result> | null | Promise<z.input<Result> | null>,
  ): QueryHandlers {
    return { [this.#method]: (params) => handler(this.#params.parse(params)) }
  }
}

/** Counts the nodes that have replied, and lists the other nodes. */
export function deliveryOf(results: ReadonlyMap<string, unknown>): DeliveryReport {
  const lagging = [...results.keys()].filter((node) => results.get(node) === undefined)
  return { applied: results.size - lagging.length, of: results.size, lagging }
}
