// Authenticates a consumer by an API key, given as a query parameter or a header.

import type { View } from '../../catalog/catalog.ts'
import { lookupBy } from '../../model/tables/define.ts'
import { isMeantAsReference } from '../../model/tables/reference-text.ts'
import { andThen, Refusal } from '../../plugins/api/plugin.ts'
import type { PluginRequest } from '../../plugins/api/request.ts'
import { defineShippedPlugin } from '../../plugins/api/shipped.ts'
import { identifyOwner } from '../../plugins/kit/auth/identity.ts'
import { inHeaders, inQuery, type Key, takeKey } from '../../plugins/shipped/key-auth/key-locations.ts'
import { challengeOf, unauthorized } from './challenge.ts'
import { consumerTable } from './consumer-table.ts'
import { keyauthCredential } from './key-auth-credential.ts'
import { hideCredentialsField } from './shared-fields.ts'
import { splitAtWhitespace } from './word-list.ts'

export const keyAuth = defineShippedPlugin({
  name: 'key-auth',
  priority: 1000,
  traits: { plainFields: ['key_names'] },
  foresees: true,
  authenticates: 'key',
  perConsumer: false,
  config: {
    key_names: {
      type: 'array',
      required: true,
      default: () => ['apikey'],
      check: splitAtWhitespace,
      help: 'query parameters and headers that can hold the key, in order of preference',
    },
    hide_credentials: hideCredentialsField,
  },
  entities: [keyauthCredential],
  migrations: {
    '0001_credentials': consumerTable(
      'keyauth_credentials',
      'key text not null constraint keyauth_credentials_key_key unique',
    ),
  },
  phases: {
    access(request, { key_names, hide_credentials }, { catalog }) {
      // The key in the query string, if any, then the one in the headers.
      const keys = [inQuery, inHeaders]
        .map((location) => takeKey(request, key_names, [location], hide_credentials))
        .filter((key) => key !== undefined)
      if (keys.length > 0) return authenticate(request, keys, catalog)
      throw unauthorized('No API Key found in headers, body or querystring', challengeOf('Key'))
    },
  },
})

const byKey = lookupBy(keyauthCredential, 'key')

/**
 * Tries the keys in order.
 * @throws {Refusal} if no key belongs to a consumer
 */
function authenticate(
  request: PluginRequest,
  [key, ...others]: readonly Key[],
  catalog: View,
): undefined | Promise<undefined> {
  if (key === undefined) throw invalidCredentials()
  if (key === null || isMeantAsReference(key)) return authenticate(request, others, catalog)
  return andThen(catalog.one(keyauthCredential, byKey, key), (credential) =>
    credential
      ? identifyOwner(request, credential, catalog, invalidCredentials)
      : authenticate(request, others, catalog),
  )
}

function invalidCredentials(): Refusal {
  return new Refusal(403, 'Invalid authentication credentials')
}
