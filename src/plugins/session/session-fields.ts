// The configuration of the session plugin, with the names that its fields had before Kong 3.2.
import type { Json } from '../../base/json.ts'
import { set, text } from '../../model/fields.ts'
import { cookieName, withoutPartialReference } from '../../model/formats.ts'
import type { Alias } from '../../model/schema.ts'
import type { ValuesOf } from '../../model/values.ts'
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
  secret: text({
    auto: true,
    default: '<random>',
    required: false,
    referenceable: true,
    encrypted: true,
    format: withoutPartialReference,
  }),
  storage: text({ one_of: ['cookie', 'kong'], default: 'cookie' }),
  audience: text({ default: 'default' }),
  idling_timeout: seconds(900),
  rolling_timeout: seconds(3600),
  absolute_timeout: seconds(86_400),
  stale_ttl: seconds(10),
  cookie_name: text({ default: 'session', format: cookieName }),
  cookie_path: text({ default: '/', warn: warnOfAttribute }),
  cookie_domain: text({ warn: warnOfAttribute }),
  cookie_same_site: text({ one_of: ['Strict', 'Lax', 'None', 'Default'], default: 'Strict' }),
  cookie_http_only: switched(true),
  cookie_secure: switched(true),
  remember: switched(false),
  remember_cookie_name: text({ default: 'remember', format: cookieName }),
  remember_rolling_timeout: seconds(604_800),
  remember_absolute_timeout: seconds(2_592_000),
  response_headers: attributeNames,
  request_headers: attributeNames,
  read_body_for_logout: switched(false),
  logout_methods: set(text({ one_of: ['GET', 'POST', 'DELETE'] }), { default: ['POST', 'DELETE'] }),
  logout_query_arg: text({ default: 'session_logout' }),
  logout_post_arg: text({ default: 'session_logout' }),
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
