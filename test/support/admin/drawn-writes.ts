// Random writes of one row for Kong 3's Admin API. They have few ids and names, so that they often collide.
import { hash } from 'node:crypto'
import type { JsonObject } from '../../../src/base/json.ts'
import type { Random } from '../../../src/base/random.ts'
import { pick } from '../../simulation/chance.ts'
import { certificate, certificateKey, rootCertificate } from '../network/certificate.ts'

export interface DrawnWrite {
  readonly method: string
  readonly path: string
  readonly body?: JsonObject
}

interface Draws {
  readonly name: string
  reference(path: string): JsonObject
}

const credential =
  (fields: (name: string) => JsonObject) =>
  ({ name, reference }: Draws) => ({ consumer: reference('consumers'), ...fields(name) })

/** The bodies by path. No field is left to be generated, so that two gateways store the same rows. */
const bodies: Readonly<Record<string, (draws: Draws) => JsonObject>> = {
  services: ({ name }) => ({ name, host: '127.0.0.1' }),
  routes: ({ name, reference }) => ({ name, paths: [`/${name}`], service: reference('services') }),
  consumers: ({ name }) => ({ username: name }),
  consumer_groups: ({ name }) => ({ name }),
  plugins: ({ name, reference }) => ({
    name: 'rate-limiting',
    config: { minute: 5, redis: { password: name } },
    ...(name < 'n2' ? { consumer: reference('consumers') } : { route: reference('routes') }),
  }),
  upstreams: ({ name }) => ({ name }),
  targets: ({ name }) => ({ target: `127.0.0.1:${name.slice(1)}1` }),
  certificates: () => ({ cert: certificate, key: certificateKey }),
  snis: ({ name, reference }) => ({ name: `${name}.test`, certificate: reference('certificates') }),
  ca_certificates: () => ({ cert: rootCertificate }),
  vaults: ({ name }) => ({ name: 'env', prefix: name }),
  'key-sets': ({ name }) => ({ name }),
  keys: ({ name, reference }) => ({
    name,
    kid: name,
    set: reference('key-sets'),
    pem: { private_key: certificateKey },
  }),
  'key-auths': credential((key) => ({ key, ...(key === 'n0' && { ttl: 9000 }) })),
  'basic-auths': credential((username) => ({ username, password: 'sesame' })),
  jwts: credential((key) => ({ key, secret: key })),
  'hmac-auths': credential((username) => ({ username, secret: username })),
  'mtls-auths': credential((subject_name) => ({ subject_name })),
  acls: credential((group) => ({ group })),
  oauth2: credential((name) => ({ name, client_id: name, client_secret: name })),
  oauth2_tokens: ({ name, reference }) => ({
    credential: reference('oauth2'),
    access_token: name,
    expires_in: 9000,
  }),
}

export const drawnPaths = Object.keys(bodies)

/** Parents are more frequent, since their children need them. */
const parents = ['services', 'routes', 'consumers', 'consumers', 'upstreams', 'oauth2']

const methods = ['POST', 'PUT', 'PUT', 'PATCH', 'PATCH', 'DELETE']

export function drawWrite(
  random: Random,
  path = pick(random, [...drawnPaths, ...parents]),
  method = pick(random, methods),
): DrawnWrite {
  const idIn = (list: string) => uuidOf(`${list} ${pick(random, [0, 1, 2])}`)
  const name = `n${pick(random, [0, 1, 2, 3])}`
  const fields = bodies[path]?.({ name, reference: (list) => ({ id: idIn(list) }) })
  const body = { ...fields, ...(path !== 'oauth2_tokens' && { tags: [random.hex(2)] }) }
  const list = path === 'targets' ? `/upstreams/${idIn('upstreams')}/targets` : `/${path}`
  const id = idIn(path)
  // A name in the path finds a row that another write may rename.
  const key =
    ['services', 'consumers', 'key-auths'].includes(path) && random.fraction() < 0.3
      ? `n${pick(random, [0, 1, 2])}`
      : id
  if (method === 'POST') return { method, path: list, body: { ...body, id } }
  if (method === 'PUT') return { method, path: `${list}/${id}`, body }
  return { method, path: `${list}/${key}`, ...(method === 'PATCH' && { body }) }
}

function uuidOf(text: string): string {
  return hash('md5', text).replace(/(.{8})(.{4}).(.{3}).(.{3})(.{12})/, '$1-$2-4$3-8$4-$5')
}
