// Authenticates a consumer by an API key in a header, in the query string or in the body.

import { isObject, type Row } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import type { View } from '../../../catalog/catalog.ts'
import { described, flag, header, list, notForConsumers, record, required } from '../../../model/fields.ts'
import { tableOf } from '../../../model/stored.ts'
import { lookupBy } from '../../../model/tables/define.ts'
import { isMeantAsReference } from '../../../model/tables/reference-text.ts'
import type { InternalRequest } from '../../api/internal-request.ts'
import { andThen, Refusal } from '../../api/plugin.ts'
import { skipsAsPreflight } from '../../api/preflight.ts'
import type { PluginRequest } from '../../api/request.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import {
  Authenticator,
  authenticationFields,
  runOnPreflight,
  unauthorized,
} from '../../kit/auth/authenticator.ts'
import { bodyReader, type NamedValues } from '../../kit/editing/named-values.ts'
import { spellingIn } from '../../kit/header-spelling.ts'
import { forHttp } from '../../kit/schema-fields.ts'
import { inHeaders, inQuery, isAuthorization, type Key, type KeyLocation, takeKey } from './key-locations.ts'
import { keyauthCredentials } from './keyauth-credentials.ts'

export const keyAuth = defineShippedPlugin({
  name: 'key-auth',
  about: {
    group: 'Authenticate callers',
    purpose: 'Authenticates consumers with an API key.',
    usualFields: ['key_names'],
  },
  priority: 1250,
  traits: {
    role: 'identifies',
    credentialNames: ({ key_names }) => key_names as string[],
    plainFields: ['anonymous', 'realm', 'key_names'],
    harmlessValues: {
      // The scope `cp` stands for the gateway's own consumers.
      'config.identity_realms': (realms) =>
        Array.isArray(realms) && realms.every((realm) => isObject(realm) && realm.scope === 'cp'),
    },
  },
  foresees: true,
  authenticates: 'key',
  gatewayEntities: [keyauthCredentials],
  schema: {
    fields: {
      ...forHttp,
      ...notForConsumers,
      config: record({
        ...authenticationFields,
        key_names: described(
          list(header, { ...required, default: ['apikey'] }),
          'The names of the headers, query parameters and body fields that can hold the key. The first key found is used.',
        ),
        key_in_header: described(flag(true), 'Looks for the key in the headers.'),
        key_in_query: described(flag(true), 'Looks for the key in the query string.'),
        key_in_body: described(
          flag(false),
          'Looks for the key in a form or JSON body. This causes the body to be buffered.',
        ),
        run_on_preflight: runOnPreflight,
      }),
    },
  },
  open(host) {
    const authenticator = new Authenticator({ ...host, scheme: 'Key', identifier: 'id', table: credentials })
    return {
      access(request, config, tools) {
        const { catalog } = tools
        if (!config.run_on_preflight && skipsAsPreflight(request)) return undefined
        const find = () => {
          // `findKey` can remove the header.
          const authorization = readsAuthorization(config)
            ? inHeaders.values(request, 'authorization')[0]
            : undefined
          return andThen(findKey(request, config), (key) => {
            if (key === undefined) return 'No API key found in request'
            if (key === null) return 'Duplicate API key found'
            return findCredential(catalog, key, key === authorization ? bearer.exec(key)?.[1] : undefined)
          })
        }
        return authenticator.authenticate(request, config, tools, find, () =>
          hideUnusedKeys(request, config, catalog),
        )
      },
    }
  },
})

const credentials = tableOf(keyauthCredentials)
const byKey = lookupBy(credentials, 'key')

interface KeyConfig {
  readonly key_names: readonly string[]
  readonly key_in_header: boolean
  readonly key_in_query: boolean
  readonly key_in_body: boolean
  readonly hide_credentials: boolean
}

/** The SDKs of AI providers send their key in this form. */
const bearer = /^bearer[ \t]+(\S.*)$/i

const readsAuthorization = memoize(
  ({ key_in_header, key_names }: KeyConfig) => key_in_header && key_names.some(isAuthorization),
)

/**
 * Looks up the entire header value first, since Kong users store keys that begin with `Bearer`, and then the
 * bare token.
 */
function findCredential(catalog: View, key: string, token?: string): Row | string | Promise<Row | string> {
  if (isMeantAsReference(key)) return unauthorized
  return andThen(
    catalog.one(credentials, byKey, key),
    (credential) => credential ?? (token === undefined ? unauthorized : findCredential(catalog, token)),
  )
}

const locationsOf = memoize(({ key_in_header, key_in_query }: KeyConfig) => [
  ...(key_in_header ? [inHeaders] : []),
  ...(key_in_query ? [inQuery] : []),
])

/** `Authorization` is removed only if it has a stored key, since it may have another plugin's token. */
function hideUnusedKeys(request: InternalRequest, config: KeyConfig, catalog: View): unknown {
  if (!config.hide_credentials) return undefined
  for (const name of config.key_names.filter((one) => !isAuthorization(one))) {
    const key = takeKey(request, [name], locationsOf(config), true)
    // `Referer` can have the key of the login.
    if (key === undefined && config.key_in_query) inQuery.remove(request, name)
  }
  const [value] = readsAuthorization(config) ? inHeaders.values(request, 'authorization') : []
  const token = value && bearer.exec(value)?.[1]
  if (!value || (token && token === request.callerToken)) return undefined
  return andThen(
    findCredential(catalog, value, token),
    (found) => typeof found !== 'string' && takeKey(request, ['authorization'], [inHeaders], true),
  )
}

function findKey(request: PluginRequest, config: KeyConfig): Key | undefined | Promise<Key | undefined> {
  const { key_names: names, key_in_body, hide_credentials: isHidden } = config
  const locations = locationsOf(config)
  const read = key_in_body ? bodyReader(request) : undefined
  if (!read) return takeInAnySpelling(request, config, locations)
  // The body comes last for each name, so it cannot take precedence over the first name in a header or the
  // query.
  const first = isHidden ? undefined : takeKey(request, names.slice(0, 1), locations, false)
  if (first !== undefined) return first
  return request.readBody().then(
    (bytes) => read(bytes, (body) => takeWithBody(request, config, body)),
    (error) => {
      // A body that is too large to search is allowed if the key is in a header or the query.
      const key = error instanceof Refusal ? takeInAnySpelling(request, config, locations) : undefined
      if (key === undefined) throw error
      return key
    },
  )
}

function takeWithBody(
  request: PluginRequest,
  config: KeyConfig,
  body: NamedValues | undefined,
): Key | undefined {
  const inBody: KeyLocation[] = body
    ? [{ kind: 'body', values: (_, name) => body.values(name), remove: (_, name) => body.remove(name) }]
    : []
  const key = takeInAnySpelling(request, config, [...locationsOf(config), ...inBody])
  const changed = body?.bytes()
  if (changed) request.setBody(changed)
  return key
}

/**
 * A header with another spelling (`-` for `_`) is tried last: if a key has the exact name, that header may be
 * meant for the service.
 */
function takeInAnySpelling(
  request: PluginRequest,
  config: KeyConfig,
  locations: readonly KeyLocation[],
): Key | undefined {
  const key = takeKey(request, config.key_names, locations, config.hide_credentials)
  if (key !== undefined || !config.key_in_header) return key
  const spellings = config.key_names.map((name) => spellingIn(request.headers, name))
  return takeKey(request, spellings, [inHeaders], config.hide_credentials)
}
