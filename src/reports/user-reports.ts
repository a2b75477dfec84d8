// The administrators of a gateway, as the Admin API shows them. Members are only ever added.
import { z } from 'zod'
import { count, countOrNull, flag, listOf, text, textOrNull } from './member-types.ts'
import { roleNames } from './users.ts'

export const shownUser = z.object({
  id: text,
  name: text.describe('unique, except that a person has one sign-in for each browser tab'),
  enabled: flag,
  comment: textOrNull,
  roles: listOf(z.enum(roleNames)),
  created_at: count.describe('seconds since 1970'),
  updated_at: count,
  ttl: countOrNull.describe('seconds until the user expires; null if it never does'),
  issuer: textOrNull.describe('null unless the user is a sign-in by OpenID Connect, like `subject`'),
  subject: textOrNull,
})
export type User = z.infer<typeof shownUser>

export const createdUser = shownUser.extend({
  user_token: text.exactOptional().describe('only if Troop has made it; no other response has it'),
})
export type CreatedUser = z.infer<typeof createdUser>

export const userInfo = shownUser.pick({ roles: true, ttl: true }).extend({
  kind: z.enum(['user', 'sign-in', 'token']).describe("`token` is a token of the node's settings"),
  name: textOrNull.describe('null for a token without a name'),
})
export type UserInfo = z.infer<typeof userInfo>
