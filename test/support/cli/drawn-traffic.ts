// Draws a configuration, a changed copy of it, and requests for both. Routes overlap on purpose.
import type { JsonObject } from '../../../src/base/json.ts'
import { pick, randomInteger, seededRandom } from '../../simulation/chance.ts'

// biome-ignore lint/suspicious/noExplicitAny: a change edits any field
type Item = Record<string, any>

export interface DrawnRequest {
  readonly method: string
  readonly path: string
  readonly headers: Readonly<Record<string, string>>
}

export interface Drawn {
  readonly before: JsonObject
  readonly after: JsonObject
  readonly requests: readonly DrawnRequest[]
}

/** Every key, query value and header value contains this word. */
export const secretWord = 'sesame'

const hosts = ['a.test', 'b.test', 'x.c.test']
const prefixes = ['/a', '/a/b', '/b', '/b/', '/c', '/orders', '/']
const users = ['ann', 'bob', 'cy']

/** @param ports  of two upstreams */
export function drawTraffic(seed: number, ports: readonly number[], requestCount: number): Drawn {
  const random = seededRandom(seed)
  const one = <T>(...from: readonly T[]) => pick(random, from)
  const chance = (percent: number) => randomInteger(random, 100) < percent
  const some = <T>(count: number, draw: (i: number) => T) => Array.from({ length: count }, (_, i) => draw(i))
  let serial = 0
  const named = (kind: string) => ({ name: `${kind}-${++serial}` })

  const transformer = () =>
    one<Item>(
      { replace: { uri: one('/moved', '/by/$(uri_captures[1] or "none")', '/to/$(headers["x-trace"])') } },
      { add: { querystring: [`added:${secretWord}`] } },
      { append: { querystring: [`q:${secretWord}`] } },
      { rename: { querystring: ['q:r'] }, remove: { headers: ['apikey'] } },
      { add: { headers: [`x-version:${secretWord}-2`] } },
      { remove: { headers: ['x-version'], querystring: ['q'] } },
      { replace: { headers: ['user-agent:Googlebot'] } },
      { http_method: 'POST' },
    )
  const keyAuth = () => ({ hide_credentials: chance(50), anonymous: chance(20) ? 'guest' : null })
  const usual = { 'key-auth': keyAuth, 'request-transformer': transformer }
  const configs: Readonly<Record<string, () => Item>> = {
    ...usual,
    acl: () => one<Item>({ allow: ['staff'] }, { deny: ['staff'] }),
    'basic-auth': () => ({ hide_credentials: chance(50) }),
    'ip-restriction': () => one<Item>({ allow: ['127.0.0.1'] }, { deny: ['127.0.0.0/8'] }),
    'request-termination': () => ({ status_code: one(200, 403, 404, 503), trigger: one(null, 'q') }),
    'rate-limiting': () => ({ year: 8, policy: 'local' }),
    'request-size-limiting': () => ({ allowed_payload_size: one(1, 100), size_unit: 'bytes' }),
    'bot-detection': () => ({}),
    cors: () => ({ headers: ['x-version'] }),
    'proxy-cache': () => ({ strategy: 'memory' }),
  }
  const addPlugin = (owner: Item) => {
    const name = chance(3) ? 'pre-function' : one(...Object.keys(chance(40) ? usual : configs))
    const others = owner.plugins.filter((plugin: Item) => plugin.name !== name)
    owner.plugins = [
      ...others,
      { name, config: configs[name]?.() ?? { access: ['kong.service.request.set_path("/lua")'] } },
    ]
    return owner
  }
  const paths = () => some(one(1, 1, 2), () => (chance(15) ? '~/orders/(\\d+)' : one(...prefixes)))
  const service = () => ({
    ...named('service'),
    host: '127.0.0.1',
    port: one(...ports),
    path: one(null, '/base', '/v1/'),
    plugins: [],
  })
  const services: Item[] = some(3, () => (chance(25) ? addPlugin(service()) : service()))
  const route = () => {
    const expression = `http.path ^= "${one(...prefixes)}" && http.queries.q == "${secretWord}"`
    const conditions = chance(8)
      ? { expression, priority: one(0, 5) }
      : {
          paths: [...new Set(paths())],
          hosts: chance(35) ? [one(...hosts, '*.c.test')] : null,
          methods: chance(25) ? [one('GET', 'POST')] : null,
          headers: chance(15) ? { 'x-version': [`${secretWord}-${one(1, 2)}`] } : null,
        }
    const drawn = { ...named('route'), ...conditions, service: one(...services).name, plugins: [] }
    for (let i = one(0, 1, 1, 2); i > 0; i--) addPlugin(drawn)
    return drawn
  }
  const consumers = users.map((username, i) => ({
    username,
    keyauth_credentials: [{ key: `${secretWord}-${username}` }],
    basicauth_credentials: [{ username, password: secretWord }],
    acls: i === 0 ? [{ group: 'staff' }] : [],
    plugins: i === 1 && chance(30) ? [{ name: 'request-termination', config: { status_code: 402 } }] : [],
  }))
  const before = {
    _format_version: '3.0',
    services,
    routes: some(9, route),
    consumers: [...consumers, { username: 'guest' }],
  }

  const after: Item = structuredClone(before)
  const changes: readonly ((route: Item, service: Item) => unknown)[] = [
    () => after.routes.push(route()),
    (old) => after.routes.splice(after.routes.indexOf(old), 1),
    (old) => old.paths && Object.assign(old, { paths: [...new Set(paths())] }),
    (old) => Object.assign(old, { strip_path: false }),
    (old) => Object.assign(old, { name: `renamed-${++serial}` }),
    (old) => Object.assign(old, { protocols: ['https'] }),
    (old, { name }) => Object.assign(old, { service: name }),
    (old) => addPlugin(old),
    (old) => addPlugin(old),
    (_, old) => Object.assign(old, { plugins: [{ name: 'request-transformer', config: transformer() }] }),
    (old) => Object.assign(old, { plugins: [] }),
    (_, old) => Object.assign(old, { path: one(null, '/other') }),
    (_, old) => Object.assign(old, { port: one(...ports) }),
    (_, old) => Object.assign(old, { enabled: false }),
    () => after.consumers.length > 1 && after.consumers.shift(),
  ]
  for (let i = 0; i < 4; i++) one(...changes)(one(...after.routes), one(...after.services))

  const request = (): DrawnRequest => {
    const [user, method] = [one(...users, 'nobody'), one('GET', 'GET', 'GET', 'POST', 'OPTIONS')]
    const key = `${secretWord}-${user}`
    const query = [
      chance(40) && `q=${secretWord}`,
      chance(15) && `apikey=${key}`,
      chance(20) && `z=${secretWord}%20`,
    ]
    const path = one(...prefixes, '/none', '/orders/7') + one('', '', '/', '/1', 'x', '/caf%C3%A9', '/a/../b')
    const headers = {
      host: one(...hosts),
      'user-agent': chance(5) ? 'Googlebot' : secretWord,
      'x-trace': secretWord,
      ...(chance(60) && { apikey: key }),
      ...(chance(20) && { authorization: `Basic ${btoa(`${user}:${secretWord}`)}` }),
      ...(chance(30) && { 'x-version': `${secretWord}-${one(1, 2)}` }),
      ...(method === 'OPTIONS' && { origin: 'http://a.test', 'access-control-request-method': 'GET' }),
    }
    return { method, path: [path, query.filter(Boolean).join('&')].filter(Boolean).join('?'), headers }
  }
  return { before, after, requests: some(requestCount, request) }
}
