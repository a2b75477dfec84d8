import { grant, required, text } from '../fields.ts'
import { literalSecret } from '../formats.ts'
import type { Entity } from '../schema.ts'

/** Access tokens that applications got from the oauth2 plugin, usually with a refresh token. */
export const oauth2Tokens: Entity = {
  name: 'oauth2_tokens',
  key: 'access_token',
  isIssued: true,
  expires: true,
  secrets: ['access_token', 'refresh_token'],
  lookups: ['access_token'],
  fields: {
    ...grant,
    token_type: text({ ...required, default: 'bearer', one_of: ['bearer'] }),
    // Of the access token, from its creation on. The row expires later, with the refresh token.
    expires_in: { type: 'integer', ...required },
    access_token: text({ auto: true, required: false, unique: true, format: literalSecret }),
    refresh_token: text({ required: false, unique: true, format: literalSecret }),
  },
}
