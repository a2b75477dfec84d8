import type { JsonObject } from '../../../base/json.ts'
import { redirectUri } from '../../../model/checks/formats.ts'
import { Fault, RecordFaults } from '../../../model/fault.ts'
import { credential, described, flag, list, required, text } from '../../../model/fields.ts'
import type { Entity } from '../../../model/schema.ts'
import { hashSecret, isSecret, isSecretHash } from '../../../model/tables/secret-hash.ts'

export const oauth2Credentials: Entity = {
  name: 'oauth2_credentials',
  description: "A consumer's application, which can obtain tokens from the oauth2 plugin.",
  plainFields: ['client_id', 'redirect_uris'],
  key: 'client_id',
  paths: { all: 'oauth2', owned: 'oauth2' },
  // Tokens refer to the id.
  lookups: ['client_id', 'id'],
  hashed: {
    name: 'client_secret',
    isUsed: ({ hash_secret }) => hash_secret === true || hash_secret === 'true',
    isHash: isSecretHash,
    hash: hashSecret,
    isSecretOf: async ({ client_secret: stored }, secret) =>
      secret === stored || (typeof stored === 'string' && isSecret(secret, stored)),
  },
  fields: {
    ...credential,
    name: described(text(required), "The application's display name."),
    client_id: described(
      text({ auto: true, required: false, unique: true }),
      "The application's public identifier. If not set, a random value is generated.",
    ),
    client_secret: described(
      text({ auto: true, required: false, encrypted: true }),
      "The application's secret. If not set, a random value is generated.",
    ),
    hash_secret: described(
      flag(false),
      'Stores only a hash of `client_secret`. For a confidential application, you must then provide the secret yourself.',
    ),
    client_type: described(
      text({ ...required, default: 'confidential', one_of: ['confidential', 'public'] }),
      'A `public` application, such as one that runs in a browser, cannot keep a secret and does not send one.',
    ),
    redirect_uris: described(
      list(text({ format: redirectUri }), { required: false }),
      'The URIs that users can be redirected to after they give consent. The first one is the default.',
    ),
  },
  checkOthers: async (input, references) => checkSecret(input, references !== undefined),
}

/**
 * The Admin API hashes a generated secret, as Kong does (kong/plugins/oauth2/daos.lua). A configuration file
 * can hash only a secret that it contains.
 */
function checkSecret(
  { hash_secret, client_secret: secret, client_type }: JsonObject,
  isAdminApi: boolean,
): RecordFaults | undefined {
  const isSecretUnusable =
    hash_secret === true
      ? !isAdminApi && secret === undefined && client_type !== 'public'
      : isSecretHash(secret)
  if (!isSecretUnusable) return undefined
  const errors = new RecordFaults()
  errors.whole.push(new Fault('all-or-none', ['hash_secret', 'client_secret']))
  return errors
}
