// The messages between a worker and a reader thread of the local copy.
import type { MessagePort } from 'node:worker_threads'
import type { Stamped } from '../base/stamp.ts'

/**
 * A query for the rows that have one of the distinct keys. `lookup` is an index into the entity's lookups.
 */
export type CopyQuery = readonly [entity: string, lookup: number, keys: readonly string[], isUnique?: boolean]

/**
 * Takes a list of `CopyQuery` as JSON, and replies with `toReply`, or with null after a failure. Strings are
 * cheaper to pass between threads than objects.
 */
export type ReaderPort = Pick<MessagePort, 'on' | 'postMessage' | 'close'>

/** Returns JSON of the stamp, and of the rows for each query. */
export function toReply({ value, stamp }: Stamped<readonly (readonly string[])[]>): string {
  return `{"stamp":${JSON.stringify(stamp)},"value":[${value.map((images) => `[${images}]`)}]}`
}
