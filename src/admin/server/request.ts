// Reads the parameters, address and caller of a request to the Admin APIs.

import type { RouterContext } from '@koa/router'
import type { ParameterizedContext } from 'koa'
import type { Actor } from '../../base/actor.ts'
import type { JsonObject } from '../../base/json.ts'
import type { UserRow } from '../../model/entities/users.ts'
import { ValidationError } from '../../model/tables/errors.ts'
import { readParameters } from './body.ts'
import { nest } from './parameters.ts'

export async function parametersOf(ctx: RouterContext, bytesMax?: number): Promise<JsonObject> {
  const { query, form, json } = await readParameters(ctx, bytesMax)
  return nest([...query, ...form], json)
}

/** @throws {ValidationError} for a parameter that is not among `known` */
export async function knownParametersOf(
  ctx: RouterContext,
  known: readonly { readonly name: string }[],
): Promise<JsonObject> {
  const given = await parametersOf(ctx)
  const unknown = Object.keys(given).find((name) => !known.some((parameter) => parameter.name === name))
  if (unknown !== undefined) throw new ValidationError({ [unknown]: 'unknown field' })
  return given
}

/**
 * Returns the URL that the client requested, without query and, as in Kong 0.8, without the scheme's default
 * port. A proxy in front sets `X-Forwarded-Proto` and `-Prefix`; a client that forges them gets wrong links,
 * no access.
 */
export function addressOf(ctx: RouterContext): string {
  const forwarded = /^https?(?=\s*(?:,|$))/i.exec(ctx.get('X-Forwarded-Proto'))?.[0].toLowerCase()
  const scheme = forwarded ?? ctx.state.scheme
  const prefix = /^(?:\/[\w.~%-]+)+/.exec(ctx.get('X-Forwarded-Prefix'))?.[0] ?? ''
  const host = ctx.host.replace(scheme === 'https' ? /:443$/ : /:80$/, '')
  return `${scheme}://${host}${prefix}${ctx.path}`
}

/** Returns the actor to record in events: the user, or the name of the token, else the client's address. */
export function actorOf(ctx: ParameterizedContext): Actor {
  const [name, user] = [ctx.state.caller ?? `admin-api ${ctx.ip}`, userOf(ctx)]
  return user ? { name, userId: user.id, roles: user.roles } : name
}

/** Returns the authenticated user, or undefined for a token from the node's settings. */
export function userOf(ctx: ParameterizedContext): UserRow | undefined {
  return ctx.state.user
}
