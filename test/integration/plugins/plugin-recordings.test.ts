import { expectSameAsKong } from '../../support/exchanges/kong-comparison.ts'

/**
 * The records to which Troop responds differently, by the reason. docs/internals/kong-differences.md and the
 * manual describe them.
 */
const differences: Readonly<Record<string, readonly string[]>> = {
  "A client's own identity headers never reach the service": ['key-auth: forged identity'],
  'Quotes in a realm or a message are escaped': [
    'key-auth: realm',
    'key-auth: body that is no json',
    'rate-limiting: hidden headers, refused',
  ],
  'An unknown plugin also gets a hint': ['key-auth: bad unknown plugin'],
  'acl also has include_consumer_groups, like Kong Enterprise': ['acl: acl on acl'],
  'Hiding a key keeps all other bytes': ['key-auth: hidden query', 'key-auth: hidden form'],
  'Kong fails with 500 where the client errs': ['jwt: issuer as number'],
  'A secret in base64 may have a slash': ['jwt: secret with a slash is none'],
  'The parameters of a challenge have commas between them (RFC 9110, 11.3)': [
    'jwt: exp too far',
    'oauth2: get token',
    'oauth2: get authorize',
    'oauth2: resource, wrong',
    'oauth2: old token after refresh',
  ],
  'An invalid code or refresh token is invalid_grant (RFC 6749, 5.2)': [
    'oauth2: code again',
    'oauth2: code unknown',
    'oauth2: code of another client',
    'oauth2: refresh again',
    'oauth2: refresh, other client',
    'oauth2: refresh unknown',
  ],
  'A refresh cannot exceed the granted scope (RFC 6749, 6)': ['oauth2: refresh, other scope'],
  'A directory that is away is a 503, after which clients try again': ['ldap-auth: directory hangs up'],
  'A refused password does not reach the service': ['ldap-auth: anonymous'],
  'The service gets what is left of each limit, and clients do not if it is hidden': [
    'response-ratelimiting: nothing used',
    'response-ratelimiting: one video',
    'response-ratelimiting: both',
    'response-ratelimiting: used up',
    'response-ratelimiting: used up, unknown name',
    'response-ratelimiting: name without number',
    'response-ratelimiting: own header',
  ],
  'A node counts alone while its store fails, and so sends the headers': ['rate-limiting: store away'],
  'Certificates are verified by default, as in Kong 3.14': [
    'ldap-auth: ldap-auth on ldap',
    'rate-limiting: rate-limiting on rate',
    'rate-limiting: rate-limiting on rateredis',
    'response-ratelimiting: response-ratelimiting on video',
  ],
  'Negative usage is ignored': ['response-ratelimiting: negative'],
  'An empty 429 has no type, and shows the usage that is counted': [
    'response-ratelimiting: used up, one more',
  ],
  'After 417, clients would send the body': ['request-size-limiting: over, 100-continue'],
  'Appending keeps a value that is no text': ['request-transformer: json', 'response-transformer: json'],
  'A template that cannot work is refused at the write': [
    'request-transformer: request-transformer on rtsyntax',
    'request-transformer: template with a syntax error',
    'request-transformer: bad template syntax',
  ],
  'A POST without a body has Content-Length: 0': ['request-transformer: get to post'],
  'Templates see the request as it came': [
    'request-transformer: template of a removed header, in the query only',
  ],
  'A body that cannot be read does not pass a rule that hides a field': [
    'request-transformer: json that is none',
    'response-transformer: bad json',
  ],
  'A logout ends every copy of the cookie': ['session: logout, wrong method'],
  "The service does not get the session's cookies": [
    'session: cookie alone',
    'session: cookie and other key',
    'session: kept in the database, cookie',
    'session: after logout',
  ],
  'Large numbers keep their digits': ['response-transformer: big numbers'],
  'A node has one cache for all names of dictionaries': ['proxy-cache: bad dictionary'],
  'A private response is not stored': ['proxy-cache: cookie', 'proxy-cache: cookie again'],
  'The POST before it has dropped the stored response (RFC 9111, 4.4)': ['proxy-cache: no-cache ignored'],
  'A missing entry gets a true text, in the format of other errors': [
    'proxy-cache: entry gone',
    'proxy-cache: control: only-if-cached',
  ],
  'A timestamp far in the future is refused, as the standard says': ['standard-webhooks: in the future'],
  'opentelemetry also has sampling_strategy': ['trace headers: opentelemetry on otel'],
  'A tracestate does not break the trace': [
    'trace headers: otel, w3c',
    'trace headers: zipkin, w3c with tracestate',
  ],
  "The parent in B3's headers is the gateway's span of the request": ['trace headers: otel, b3'],
  'The default format counts without the other fields of propagation': [
    'trace headers: default_format jaeger, none in',
  ],
  'A request without an upstream has no upstream latency of -1': ['logs: datadog, refused'],
  'Log records have no credentials': ['logs: http-log'],
  'The parser of Lua has other texts': ['logs: bad lua'],
  'There are no nginx timers to count, and the AI metrics are listed before their first use': [
    'prometheus: series',
  ],
  'Kong checks the protocols only if the route is given by its id': [
    'combined: bad protocols of the route, by name',
  ],
}

describe('the expected responses of plugins', () => {
  it('equal those of Kong, except for the listed differences @slow', function () {
    expectSameAsKong(this, 'plugins', differences)
  })
})
