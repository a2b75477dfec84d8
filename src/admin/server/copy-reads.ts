// Answers reads from the node's local copy if the datastore fails. Only handlers that store nothing are
// given the copy, and a request reads either the datastore or the copy, never both.
import type { RouterContext } from '@koa/router'
import { codeOf } from '../../base/errors.ts'
import type { Position } from '../../base/stamp.ts'
import type { RowSearch, Store } from '../../datastore/rows/store.ts'
import type { AdminOperation } from './admin-operation.ts'
import { toErrorResponse, unexpected } from './errors.ts'

export const copyHeader = 'X-Troop-Copy-Position'

export interface CopyView {
  /** Throws the code `copy-unusable` for rows that it may lack, and for writes. */
  readonly store: Store & RowSearch
  /** Later reads have all changes up to this position. Undefined while the node has no copy. */
  position(): Position | undefined
  /** True if the node has failed to reach the datastore, so that a query would only wait in vain. */
  isDatastoreAway(): boolean
}

export interface CopyReadOptions {
  /** Undefined if the node keeps no copy. */
  readonly copy?: CopyView | undefined
}

type Handle = AdminOperation['handle']

/**
 * Returns `routesOf(options)`, in which each read falls back on the same route over the copy.
 * @param routesOf  must return the same routes for each store. It gets the copy at the first outage.
 */
export function withCopyReads<Options extends CopyReadOptions & { readonly store: Store }>(
  options: Options,
  routesOf: (options: Options) => readonly AdminOperation[],
): readonly AdminOperation[] {
  const { copy } = options
  if (!copy) return routesOf(options)
  let overCopy: readonly AdminOperation[] | undefined
  return routesOf(options).map((route, index) => {
    if (route.method !== 'get' && !route.storesNothing) return route
    const fromCopy: Handle = (ctx) => {
      overCopy ??= routesOf({ ...options, store: copy.store, rowSearch: copy.store })
      return overCopy[index]?.handle(ctx)
    }
    return { ...route, handle: orFromCopy(copy, route.handle, fromCopy) }
  })
}

/** If the copy cannot answer either, the request fails with the error of the datastore. */
export function orFromCopy(copy: CopyView | undefined, fromDatastore: Handle, fromCopy: Handle): Handle {
  if (!copy) return fromDatastore
  return async (ctx) => {
    const isUnreachable = copy.isDatastoreAway()
    if (isUnreachable && (await tryCopy(ctx, copy, fromCopy))) return
    try {
      await fromDatastore(ctx)
    } catch (error) {
      if (isUnreachable || !isDatastoreFailure(error) || !(await tryCopy(ctx, copy, fromCopy))) throw error
    }
  }
}

/** True for any failure of the datastore that is not the fault of the request. */
function isDatastoreFailure(error: unknown): boolean {
  const { status } = toErrorResponse(error, false) ?? unexpected
  return status >= 500 && (codeOf(error)?.startsWith('datastore-') ?? false)
}

/** Returns false if the copy cannot answer. A 404 from the copy has the header, too. */
async function tryCopy(ctx: RouterContext, copy: CopyView, handle: Handle): Promise<boolean> {
  const position = copy.position()
  if (position === undefined) return false
  ctx.set(copyHeader, String(position))
  try {
    await handle(ctx)
    return true
  } catch (error) {
    if (codeOf(error) !== 'copy-unusable') throw error
    ctx.remove(copyHeader)
    return false
  }
}
