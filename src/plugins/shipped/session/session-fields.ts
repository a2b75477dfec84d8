// The configuration of the session plugin, with the names that its fields had before Kong 3.2.
import type { Json } from '../../../base/json.ts'
import { cookieName, withoutPartialReference } from '../../../model/checks/formats.ts'
import { described, set, text } from '../../../model/fields.ts'
import type { Alias } from '../../../model/schema.ts'
import type { ValuesOf } from '../../../model/values.ts'
import { attributeWarning } from './cookie-warning.ts'

const seconds = (defaultValue: number) => ({ type: 'number', default: defaultValue }) as const
const booleanField = (defaultValue: boolean) => ({ type: 'boolean', default: defaultValue }) as const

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
    'The secret used to encrypt cookies. If not set, a random secret is generated and shared by all nodes.',
  ),
  storage: described(
    text({ one_of: ['cookie', 'kong'], default: 'cookie' }),
    'Where sessions are stored. With `cookie`, only a logout writes to Postgres. With `kong`, each login does, and the Admin API can list and end sessions.',
  ),
  audience: described(
    text({ default: 'default' }),
    'A name for the application. Cookies issued for a different audience are ignored.',
  ),
  idling_timeout: described(
    seconds(900),
    'Seconds of inactivity after which a session expires. 0 means no limit.',
  ),
  rolling_timeout: described(
    seconds(3600),
    'How long each cookie is valid, in seconds. A cookie that is in use is replaced before it expires.',
  ),
  absolute_timeout: described(
    seconds(86_400),
    'Seconds after login at which a session expires, even if it is in use.',
  ),
  stale_ttl: described(
    seconds(10),
    'How long a replaced cookie keeps working if `storage` is `kong`, in seconds. Responses repeat its replacement meanwhile.',
  ),
  cookie_name: described(text({ default: 'session', format: cookieName }), 'The name of the session cookie.'),
  cookie_path: described(
    text({ default: '/', warn: attributeWarning }),
    'The path under which browsers send the cookie.',
  ),
  cookie_domain: described(
    text({ warn: attributeWarning }),
    'The domain that browsers send the cookie to. If not set, only the host that set the cookie receives it.',
  ),
  cookie_same_site: described(
    text({ one_of: ['Strict', 'Lax', 'None', 'Default'], default: 'Strict' }),
    "The cookie's `SameSite` attribute, which controls whether browsers send it with cross-site requests.",
  ),
  cookie_http_only: described(booleanField(true), 'Hides the cookie from scripts.'),
  cookie_secure: described(booleanField(true), 'Tells browsers to send the cookie only over HTTPS.'),
  remember: described(
    booleanField(false),
    'Sets a second cookie at login that restores the session after the browser has been closed.',
  ),
  remember_cookie_name: described(
    text({ default: 'remember', format: cookieName }),
    'The name of the cookie that `remember` adds.',
  ),
  remember_rolling_timeout: described(
    seconds(604_800),
    'How long each `remember` cookie is valid, in seconds. A cookie that is in use is replaced before it expires.',
  ),
  remember_absolute_timeout: described(
    seconds(2_592_000),
    'How long after login the `remember` cookie can restore a session, in seconds.',
  ),
  response_headers: described(
    attributeNames,
    'The session details to send to clients, in headers such as `Session-Id`.',
  ),
  request_headers: described(
    attributeNames,
    'The session details to send to the service, in headers such as `Session-Id`.',
  ),
  read_body_for_logout: described(
    booleanField(false),
    'Looks for `logout_post_arg` in forms and JSON bodies of up to 1 MiB.',
  ),
  logout_methods: described(
    set(text({ one_of: ['GET', 'POST', 'DELETE'] }), { default: ['POST', 'DELETE'] }),
    'The request methods that can end a session.',
  ),
  logout_query_arg: described(
    text({ default: 'session_logout' }),
    'The query parameter that ends a session.',
  ),
  logout_post_arg: described(
    text({ default: 'session_logout' }),
    'The body field that ends a session. Requires `read_body_for_logout`.',
  ),
} as const

export type SessionConfig = ValuesOf<typeof sessionFields>

const renamed = (type: 'number' | 'boolean', name: string): Alias => ({
  type,
  replace: (value) => (value === null ? {} : { [name]: value }),
})

export const deprecatedSessionFields: Readonly<Record<string, Alias>> = {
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
