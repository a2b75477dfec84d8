// The configuration of the session plugin, with the names that its fields had before Kong 3.2.
import type { Json } from '../../../base/json.ts'
import { cookieName, withoutPartialReference } from '../../../model/checks/formats.ts'
import { described, set, text } from '../../../model/fields.ts'
import type { Alias } from '../../../model/schema.ts'
import type { ValuesOf } from '../../../model/values.ts'
import { warnOfAttribute } from './cookie-warning.ts'

const seconds = (usual: number) => ({ type: 'number', default: usual }) as const
const switched = (usual: boolean) => ({ type: 'boolean', default: usual }) as const

const attributes = [
  ...(['id', 'audience', 'subject'] as const),
  ...(['timeout', 'idling-timeout', 'rolling-timeout', 'absolute-timeout'] as const),
] as const

export type SessionAttribute = (typeof attributes)[number]

const attributeNames = set(text({ one_of: attributes }))

export const sessionFields = {
  secret: described(
    text({
      auto: true,
      default: '<random>',
      required: false,
      referenceable: true,
      encrypted: true,
      format: withoutPartialReference,
    }),
    'The secret that encrypts the cookies. It is random if not set, and all nodes have the same.',
  ),
  storage: described(
    text({ one_of: ['cookie', 'kong'], default: 'cookie' }),
    'Where sessions are kept. With `cookie`, a copy of the cookie still works after a logout. With `kong`, sessions are in Postgres, and a logout ends them everywhere.',
  ),
  audience: described(
    text({ default: 'default' }),
    'A name for the application. Cookies that were made for another audience are ignored.',
  ),
  idling_timeout: described(
    seconds(900),
    'Seconds without a request after which a session ends. 0 sets no limit.',
  ),
  rolling_timeout: described(
    seconds(3600),
    'Seconds for which one cookie is valid. A cookie that is in use is replaced before then.',
  ),
  absolute_timeout: described(
    seconds(86_400),
    'Seconds after the login at which a session ends, even if it is in use.',
  ),
  stale_ttl: described(
    seconds(10),
    'Seconds for which a replaced cookie still works if `storage` is `kong`. It is not replaced a second time.',
  ),
  cookie_name: described(text({ default: 'session', format: cookieName }), 'The name of the session cookie.'),
  cookie_path: described(
    text({ default: '/', warn: warnOfAttribute }),
    'The path below which browsers send the cookie.',
  ),
  cookie_domain: described(
    text({ warn: warnOfAttribute }),
    'The domain to which browsers send the cookie. If not set, only the host that has set it gets it.',
  ),
  cookie_same_site: described(
    text({ one_of: ['Strict', 'Lax', 'None', 'Default'], default: 'Strict' }),
    "The cookie's `SameSite`, which decides whether browsers send it with requests from other sites.",
  ),
  cookie_http_only: described(switched(true), 'Hides the cookie from scripts.'),
  cookie_secure: described(switched(true), 'Lets browsers send the cookie over HTTPS alone.'),
  remember: described(
    switched(false),
    'Adds a second cookie at the login, which restores the session after the browser was closed.',
  ),
  remember_cookie_name: described(
    text({ default: 'remember', format: cookieName }),
    'The name of the cookie that `remember` adds.',
  ),
  remember_rolling_timeout: described(
    seconds(604_800),
    'Seconds for which one cookie of `remember` is valid. A cookie that is in use is replaced before then.',
  ),
  remember_absolute_timeout: described(
    seconds(2_592_000),
    'Seconds after the login until which the cookie of `remember` can restore a session.',
  ),
  response_headers: described(
    attributeNames,
    'The facts about the session that clients get, in headers such as `Session-Id`.',
  ),
  request_headers: described(
    attributeNames,
    'The facts about the session that the service gets, in headers such as `Session-Id`.',
  ),
  read_body_for_logout: described(
    switched(false),
    'Looks for `logout_post_arg` in forms and JSON bodies of up to 1 MiB.',
  ),
  logout_methods: described(
    set(text({ one_of: ['GET', 'POST', 'DELETE'] }), { default: ['POST', 'DELETE'] }),
    'The methods of the requests that can end a session.',
  ),
  logout_query_arg: described(
    text({ default: 'session_logout' }),
    'The query parameter that ends a session.',
  ),
  logout_post_arg: described(
    text({ default: 'session_logout' }),
    'The field of a body that ends a session. It needs `read_body_for_logout`.',
  ),
} as const

export type SessionConfig = ValuesOf<typeof sessionFields>

const renamed = (type: 'number' | 'boolean', name: string): Alias => ({
  type,
  replace: (value) => (value === null ? {} : { [name]: value }),
})

export const formerSessionFields: Readonly<Record<string, Alias>> = {
  cookie_lifetime: renamed('number', 'rolling_timeout'),
  cookie_idletime: { type: 'number', replace: (value: Json) => ({ idling_timeout: value ?? 0 }) },
  cookie_samesite: {
    type: 'string',
    replace: (value: Json) => (value === null ? {} : { cookie_same_site: value === 'off' ? 'Lax' : value }),
  },
  cookie_httponly: renamed('boolean', 'cookie_http_only'),
  cookie_discard: renamed('number', 'stale_ttl'),
  cookie_renew: { type: 'number', replace: () => ({}) },
  cookie_persistent: renamed('boolean', 'remember'),
}
