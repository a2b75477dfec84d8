// The options of a request that writes one row, and so may share its commit.
import type { ParameterizedContext } from 'koa'
import type { WriteOptions } from '../../datastore/rows/store.ts'
import { AdminError } from './errors.ts'

/** A client that leaves sooner has not given up, but does not care for the answer. */
const givenUpAfterMs = 250

/**
 * A write holds no lock of its row while it waits for a shared commit. If its client has given up meanwhile,
 * the client's next write may have overtaken it, and starting over would undo that one.
 */
export function asOneRow({ res }: ParameterizedContext): WriteOptions {
  return {
    isOneRow: true,
    runAlone: (write, waitedMs) =>
      res.destroyed && waitedMs > givenUpAfterMs
        ? Promise.reject(
            new AdminError(503, 'The client has left while its write waited; nothing was changed'),
          )
        : write(),
  }
}
