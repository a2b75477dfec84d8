// The permission level ("right") of a request's caller. If the Admin API requires no token, every caller has
// the highest level.
import type { ParameterizedContext } from 'koa'
import { includesRight, type Right, roleNames, roles } from '../../reports/users.ts'
import { forbidden } from './errors.ts'

/**
 * Reports the caller's permission level to the Admin UI and the CLI. It is absent for a caller with all
 * rights.
 */
export const rightsHeader = 'X-Troop-Rights'

export function limitTo(ctx: ParameterizedContext, right: Right): void {
  ctx.state.right = right
  if (right !== 'users') ctx.set(rightsHeader, right)
}

export function rightOfCaller(ctx: ParameterizedContext): Right {
  return ctx.state.right ?? 'users'
}

export function hasRight(ctx: ParameterizedContext, needed: Right): boolean {
  return includesRight(rightOfCaller(ctx), needed)
}

/** True if the caller gets masks in place of secrets. */
export function isReader(ctx: ParameterizedContext): boolean {
  return !hasRight(ctx, 'admin')
}

/** @throws {AdminError} 403 */
export function requireRight(ctx: ParameterizedContext, needed: Right): void {
  if (hasRight(ctx, needed)) return
  if (rightOfCaller(ctx) === 'read' && needed !== 'users')
    throw forbidden('This token is read-only, and this request could make a change or reveal a secret')
  throw forbidden(`This request requires the ${roleNames.find((role) => roles[role].right === needed)} role`)
}

/** Looking up, filtering or sorting by a secret would reveal whether a guess is right. */
export const secretLookupError = (field: string) =>
  forbidden(`This token cannot look up entities by ${field}, which is secret`)
