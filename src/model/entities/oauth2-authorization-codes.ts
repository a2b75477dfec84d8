import { described, grant, text, to } from '../fields.ts'
import type { Entity } from '../schema.ts'

/** Codes that the oauth2 plugin exchanges for a token, once. No node caches them, so they create no events. */
export const oauth2AuthorizationCodes: Entity = {
  name: 'oauth2_authorization_codes',
  isIssued: true,
  isLogged: false,
  expires: true,
  secrets: ['code'],
  fields: {
    ...grant,
    plugin: described(
      to('plugins', { default: null, on_delete: 'cascade' }),
      'Has no effect. Kong notes here which plugin has issued the code.',
    ),
    code: described(
      text({ auto: true, required: false, unique: true }),
      'The code that the application exchanges for a token.',
    ),
    challenge: described(
      text({ required: false }),
      'The `code_challenge` of PKCE that the application has sent.',
    ),
    challenge_method: described(
      text({ required: false, one_of: ['S256'] }),
      'How the challenge follows from the `code_verifier`.',
    ),
    redirect_uri: text({ isInternal: true }),
  },
}
