// The cause of a rejected or failed request: the plugin that ended it, and a reason.
import { TroopError } from '../../base/errors.ts'
import { Refusal } from '../../plugins/api/plugin.ts'
import { UpstreamFailed, unusableRowOf } from '../http/errors.ts'
import type { ShareHolder } from '../stats/holder.ts'

export interface Cause {
  readonly plugin?: string | undefined
  readonly reason?: string | undefined
  /** Set if the request was shed: the service or route that held most of the worker's capacity. */
  readonly crowdedBy?: ShareHolder | undefined
}

/** Returns a short reason code for an error. Its message is not kept, since that may quote the request. */
export function reasonOf(error: unknown): string | undefined {
  if (error === undefined || error instanceof Refusal) return undefined
  if (error instanceof UpstreamFailed) return error.reason
  if (unusableRowOf(error)) return 'row-unusable'
  return error instanceof TroopError ? error.code : 'unexpected'
}
