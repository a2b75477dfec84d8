import { grant, text, to } from '../fields.ts'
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
    plugin: to('plugins', { default: null, on_delete: 'cascade' }),
    code: text({ auto: true, required: false, unique: true }),
    challenge: text({ required: false }),
    challenge_method: text({ required: false, one_of: ['S256'] }),
    redirect_uri: text({ isInternal: true }),
  },
}
