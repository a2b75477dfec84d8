// Sends responses as JSON with a trailing newline.
import type { ParameterizedContext } from 'koa'
import type { Json, JsonObject } from '../../base/json.ts'

const jsonType = 'application/json; charset=utf-8'

export function send(ctx: ParameterizedContext, status: number, body: JsonObject | readonly Json[]): void {
  ctx.status = status
  ctx.type = jsonType
  ctx.body = `${JSON.stringify(body)}\n`
}

/** Like Kong 0.8, sends 200 with an empty body, still as application/json. */
export function sendNothing(ctx: ParameterizedContext): void {
  ctx.status = 200
  ctx.type = jsonType
  ctx.body = ''
}
