// The administrators of a gateway, as the Admin API shows them. For compatibility, fields may only be added.
import { z } from 'zod'
import { count, countOrNull, flag, listOf, text, textOrNull } from './member-types.ts'
import { roleNames } from './users.ts'

export const shownUser = z.object({
  id: text,
  name: text.describe('unique, except that a person has one sign-in for each browser tab'),
  enabled: flag,
  comment: textOrNull,
  roles: listOf(z.enum(roleNames)),
  created_at: count.describe('seconds since the Unix epoch'),
  updated_at: count,
  ttl: countOrNull.describe('seconds until the user expires; null if it never does'),
  issuer: textOrNull.describe('null, like `subject`, unless the user signed in with OpenID Connect'),
  subject: textOrNull,
})
export type User = z.infer<typeof shownUser>

export const createdUser = shownUser.extend({
  user_token: text
    .exactOptional()
    .describe('only present if Troop generated it; no other response includes it'),
})
export type CreatedUser = z.infer<typeof createdUser>

export const userInfo = shownUser.pick({ roles: true, ttl: true }).extend({
  kind: z.enum(['user', 'sign-in', 'token']).describe("`token` means a token defined in the node's settings"),
  name: textOrNull.describe('null for a token without a name'),
})
export type UserInfo = z.infer<typeof userInfo>
