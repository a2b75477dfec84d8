import { expectSameAsKong } from '../../support/exchanges/kong-comparison.ts'

/**
 * The records to which Troop responds differently, grouped by reason. docs/internals/kong-differences.md and
 * the manual describe them.
 */
const differences: Readonly<Record<string, readonly string[]>> = {
  'Kong fails with 500, and Troop serves the request or says what is wrong with it': [
    'key-sets: PUT by name replaces',
    'key-sets: PUT new name',
    'keys: PUT by name replaces',
    'keys: PUT new name',
    'plugin.service = 5',
    'target: POST null target',
    'list ?size=1&size=2',
    'list ?offset=WyJ4Il0',
    'tags: DELETE',
    'body: null',
    'body: number',
  ],
  'An earlier PUT by name, at which Kong fails, has replaced the tags of a row': [
    'key-sets: list',
    'keys: list',
  ],
  'Both the id and the key are taken; Kong names the key, and Troop the id': [
    'key-auths: POST, id taken',
    'jwts: POST, id taken',
  ],
  "The hash of a password does not depend on the consumer's id, so either can change alone": [
    'basic-auths: PATCH by id',
    'basic-auth: PATCH consumer id alone',
  ],
  'Kong sends this 404 in the format of its proxy, with a request_id': [
    'consumer acls: PATCH, other consumer',
  ],
  'The reason comes from another engine for regular expressions, and quotes no expression of a router': [
    'route.paths = ["~/a[1-"]',
    'route.headers = {"x-a":[]}',
    'route.headers = {"x-a":["~*("]}',
  ],
  'Troop refuses these fields beside paths, where the default router of Kong does not know them': [
    'route.priority = 1',
    'route.expression = "http.path == \\"/x\\""',
  ],
  'Kong blames the primary key or the protocols, and Troop the field that is wrong': [
    'upstream.slots = null',
    'target: PATCH weight null',
    'plugin.service = {"name":"nobody"}',
  ],
  'Troop always quotes an invalid target, which Kong does when it only validates': [
    'target: POST port 65536',
    'target: POST with scheme',
  ],
  'Nested lists apply tags': ['target: list by tag'],
  'The URL of the next page keeps the query': [
    'reference: list under service, size 1',
    'list ?username=page-1&size=1',
    'Accept html on a list',
  ],
  'Targets are paged like other lists, which refuse this size': ['target: list, size 0'],
  'Troop refuses an offset that holds no id, where Kong sends an empty page': ['list ?offset=e30'],
  'A certificate has its server names on every path': ['reference: certificate of a service: GET'],
  'Kong drops all values but the last of a repeated multipart field': [
    'multipart: repeated',
    'multipart: brackets',
  ],
  'Troop refuses a body that it cannot read, where Kong checks the fields that it could make of it': [
    'body: no boundary',
    'body: multipart cut off',
    'body: NaN',
    'body: json sent as form',
  ],
  'An unknown plugin or vault also gets a hint': [
    'plugin.name = "nothing"',
    'validate plugins {"name":"nothing"}',
    'validate vaults {"name":"hcv","prefix":"my"}',
  ],
  'A validation converts a form as a write does': [
    'body: form for validation, number',
    'body: form for validation, list',
  ],
  'Troop names its limit of levels': ['body: deep'],
  'Troop accepts what editors and tools write': ['body: byte order mark', 'body: type upper case'],
  'Kong sends an HTML page of its web server, and Troop a message in JSON': [
    'body: type vnd json',
    'body: type xml',
    'body: PUT text',
    'GET /services/a%00b',
    'GET /services/%zz',
    'TRACE /services',
  ],
  'The text ends with a line feed': ['GET /robots.txt'],
  'The default log level is info, and not notice': ['GET /debug/node/log-level/'],
  'Troop has no WebAssembly filters': ['GET /filter-chains'],
  'Troop refuses pages of an origin that is not in admin_api_origins': ['CORS: simple', 'CORS: preflight'],
}

describe('the expected responses of the Admin API', () => {
  it('equal those of Kong, except for the listed differences @slow', function () {
    expectSameAsKong(this, 'admin', differences)
  })
})
