// Entity tags (RFC 9110, 8.8.3), hashes of rows as responses present them. With If-Match, a client changes a
// row only if it is unchanged since the client read it.
import { createHash } from 'node:crypto'
import type { RouterContext } from '@koa/router'
import type { Row } from '../../base/json.ts'
import { preconditionFailed } from './errors.ts'
import { send } from './reply.ts'

/**
 * Returns a strong tag with its quotes.
 * @param shown  the row in the form used in responses
 */
export function entityTag(shown: Row): string {
  const hash = createHash('sha256').update(JSON.stringify(shown)).digest('hex')
  return `"${hash.slice(0, 32)}"`
}

/**
 * Checks the request's `If-Match`.
 * @param shown  read and locked by the writing transaction; null if there is no such row
 * @throws {AdminError} 412 if no tag matches
 */
export function checkIfMatch(ctx: RouterContext, shown: Row | null): void {
  const wanted = ctx.get('If-Match').trim()
  if (wanted === '') return
  const tag = shown && entityTag(shown)
  if (tag === null || (wanted !== '*' && !splitTags(wanted).includes(tag))) throw preconditionFailed(wanted)
}

/** Sends a row, or 304 if the client has it. */
export function sendTagged(ctx: RouterContext, shown: Row, tag = entityTag(shown)): void {
  ctx.set('ETag', tag)
  if (matchesIfNoneMatch(ctx, tag)) ctx.status = 304
  else send(ctx, 200, shown)
}

/** Compares weakly (RFC 9110, 13.1.2): a proxy that compresses responses turns `"…"` into `W/"…"`. */
function matchesIfNoneMatch(ctx: RouterContext, tag: string): boolean {
  const known = ctx.get('If-None-Match').trim()
  return known === '*' || splitTags(known).some((one) => one.replace(/^W\//, '') === tag)
}

function splitTags(list: string): string[] {
  return list.split(',').map((tag) => tag.trim())
}
