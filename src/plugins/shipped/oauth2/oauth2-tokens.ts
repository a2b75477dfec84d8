import { literalSecret } from '../../../model/checks/formats.ts'
import { described, required, text } from '../../../model/fields.ts'
import type { Entity } from '../../../model/schema.ts'
import { grantFields } from './grant-fields.ts'

export const oauth2Tokens: Entity = {
  name: 'oauth2_tokens',
  description:
    'An access token that the oauth2 plugin issued to an application, usually with a refresh token. Deleting it revokes both.',
  plainFields: ['authenticated_userid', 'scope', 'refresh_scope'],
  key: 'access_token',
  isIssued: true,
  expires: true,
  secrets: ['access_token', 'refresh_token'],
  lookups: ['access_token'],
  fields: {
    ...grantFields,
    token_type: described(
      text({ ...required, default: 'bearer', one_of: ['bearer'] }),
      'How clients present the token.',
    ),
    // A row with a refresh token is kept for longer than this.
    expires_in: described(
      { type: 'integer', ...required },
      'The lifetime of the access token, in seconds from its creation. If 0, it never expires.',
    ),
    access_token: described(
      text({ auto: true, required: false, unique: true, format: literalSecret }),
      'The token that clients send with their requests. If not set, a random value is generated.',
    ),
    refresh_token: described(
      text({ required: false, unique: true, format: literalSecret }),
      'The token that the application can exchange for a new access token.',
    ),
    refresh_scope: described(
      text({ isShownIfSet: true }),
      "The refresh token's scopes, if the application has requested fewer for the access token.",
    ),
  },
}
