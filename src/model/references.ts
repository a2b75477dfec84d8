// The lookups of other rows that validation needs from the datastore.
import type { ParseMemory } from '../base/parsing/parse-memory.ts'

export interface References {
  /** The id of the row of `entity` whose unique `field` is `value`. */
  idOf(entity: string, field: string, value: string): Promise<string | undefined>
  /** The protocols of each route of a service. */
  protocolsOfService(id: string): Promise<readonly (readonly string[])[]>
  /** Undefined where the route does not exist. */
  protocolsOfRoute(id: string): Promise<readonly string[] | undefined>
  /**
   * Aborts a transaction by throwing, unless `prepare` has run for this key. The write is then retried after
   * `prepare`, which must make the slow check that follows this call quick.
   */
  readonly requirePrepared?:
    | ((key: string, prepare: (memory: ParseMemory) => Promise<unknown>) => void)
    | undefined
}
