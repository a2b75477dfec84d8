// The entity types ("kinds") that the Admin UI lists and edits. Their fields come from the Admin API's
// schemas, and so do the credential types of consumers, since plugins declare them.
import { signal } from '@preact/signals'
import { isObject, type Json, type Row } from '../../base/json.ts'
import type { CredentialEntity } from '../../reports/credential-entities.ts'
import { subjectNameOf } from './certificate-fields.ts'

export interface Kind {
  /** The entity's name, as used in `/schemas`. */
  readonly entity: string
  /** The table name used in events. Default: `gateway_<entity>`. */
  readonly table?: string
  /** The URL path of its list, relative to the owner's path if it has an owner. */
  readonly path: string
  /** For a credential type: the URL path of the list that covers all consumers. */
  readonly commonPath?: string
  readonly noun: string
  /** The title of its list. Default: the noun with an s. */
  readonly plural?: string
  /** The field that refers to its owner. */
  readonly owner?: 'upstream' | 'consumer' | 'consumer_group'
  /** The unique field by which a reference can identify a row, besides the id. */
  readonly key?: string
  /** The fields that a form shows at once, in this order. Default: all. */
  readonly mainFields?: readonly string[]
  /** Labels that replace unclear field names, by the path of the field. */
  readonly labels?: Readonly<Record<string, string>>
  /** The secret fields of a credential. Kong's schema documents mark only some of them. */
  readonly secrets?: readonly string[]
  /** True if its rows can have a `ttl`. */
  readonly expires?: boolean | undefined
  /** The values of `name`. Each has a schema document for `config`, and a new row shows the first. */
  readonly variants?: readonly [string, ...string[]]
  /** The query string for the request that reads one row. */
  readonly query?: string
  /** The consequences of deleting a row, shown in the confirmation prompt. */
  readonly deletion: string
  readonly nameOf: (row: Row) => string
}

/**
 * Returns a function that names a row by the first of `fields` that is set, or else by the start of its id,
 * since names are often optional.
 */
const named =
  (...fields: readonly string[]) =>
  (row: Row) =>
    String(fields.map((field) => [row[field]].flat()[0]).find((name) => name) ?? String(row.id).slice(0, 8))

export const routes: Kind = {
  entity: 'routes',
  path: 'routes',
  noun: 'route',
  key: 'name',
  nameOf: named('name', 'paths', 'hosts', 'expression'),
  mainFields: ['name', 'service', 'protocols', 'hosts', 'paths', 'methods', 'headers', 'strip_path', 'tags'],
  deletion: 'Its plugins will also be deleted, and its requests may then match other routes.',
}

export const services: Kind = {
  entity: 'services',
  path: 'services',
  noun: 'service',
  key: 'name',
  nameOf: named('name', 'host'),
  mainFields: ['name', 'protocol', 'host', 'port', 'path', 'enabled', 'tags'],
  deletion: 'Its plugins will also be deleted.',
}

export const consumers: Kind = {
  entity: 'consumers',
  path: 'consumers',
  noun: 'consumer',
  key: 'username',
  nameOf: named('username', 'custom_id'),
  deletion: 'Its credentials and plugins will also be deleted.',
}

export const consumerGroups: Kind = {
  entity: 'consumer_groups',
  path: 'consumer_groups',
  noun: 'consumer group',
  key: 'name',
  nameOf: named('name'),
  deletion: 'Its plugins and memberships will also be deleted, but not its consumers.',
  // Otherwise the Admin API sends all members with the group.
  query: '?list_consumers=false',
}

/** Memberships as listed under a consumer group. Under a consumer, they are listed among its credentials. */
export const members: Kind = {
  entity: 'consumer_group_consumers',
  path: 'consumer_group_consumers',
  noun: 'membership',
  owner: 'consumer_group',
  nameOf: () => 'membership',
  deletion: 'Plugins configured for the group will no longer apply to the consumer.',
}

/** The kinds that a plugin can be configured for. */
export const pluginOwners: readonly Kind[] = [routes, services, consumers, consumerGroups]

export const plugins: Kind = {
  entity: 'plugins',
  path: 'plugins',
  noun: 'plugin',
  nameOf: named('name'),
  mainFields: ['route', 'service', 'consumer', 'consumer_group', 'enabled', 'config'],
  deletion: 'It will no longer run on any request.',
}

export const certificates: Kind = {
  entity: 'certificates',
  path: 'certificates',
  noun: 'certificate',
  nameOf: named('snis'),
  mainFields: ['snis', 'cert', 'key', 'tags'],
  deletion: 'Clients that request its server names will receive a different certificate.',
}

export const snis: Kind = {
  entity: 'snis',
  path: 'snis',
  noun: 'server name',
  plural: 'SNIs',
  key: 'name',
  nameOf: named('name'),
  deletion: 'Clients that request this name will receive a different certificate.',
}

export const caCertificates: Kind = {
  entity: 'ca_certificates',
  path: 'ca_certificates',
  noun: 'CA certificate',
  nameOf: (row) => subjectNameOf(String(row.cert)) ?? named()(row),
  deletion: 'Services and plugins will no longer be able to use this CA.',
}

export const vaults: Kind = {
  entity: 'vaults',
  path: 'vaults',
  noun: 'vault',
  key: 'prefix',
  variants: ['env', 'fs'],
  nameOf: named('prefix'),
  mainFields: ['prefix', 'name', 'config', 'description', 'tags'],
  labels: { name: 'Type', 'config.prefix': 'Variable or file prefix' },
  deletion: 'References to this vault will no longer resolve.',
}

export const keys: Kind = {
  entity: 'keys',
  path: 'keys',
  // A plain "key" is the credential of key-auth.
  noun: 'cryptographic key',
  plural: 'keys',
  key: 'name',
  nameOf: named('name', 'kid'),
  mainFields: ['name', 'kid', 'set', 'pem', 'jwk', 'tags'],
  labels: {
    kid: 'Key ID',
    set: 'Key set',
    jwk: 'JSON Web Key',
    'pem.private_key': 'Private key',
    'pem.public_key': 'Public key',
  },
  deletion: 'Plugins that refer to this key will no longer be able to use it.',
}

export const keySets: Kind = {
  entity: 'key_sets',
  path: 'key-sets',
  noun: 'key set',
  key: 'name',
  nameOf: named('name'),
  deletion: 'Its keys will also be deleted.',
}

export const upstreams: Kind = {
  entity: 'upstreams',
  path: 'upstreams',
  noun: 'upstream',
  key: 'name',
  nameOf: named('name'),
  mainFields: [
    'name',
    'algorithm',
    ...['type', 'http_path', 'healthy.interval', 'unhealthy.interval', 'healthy.successes']
      .concat(['unhealthy.tcp_failures', 'unhealthy.timeouts', 'unhealthy.http_failures'])
      .map((name) => `healthchecks.active.${name}`),
    'tags',
  ],
  deletion: 'Its targets will also be deleted.',
}

export const targets: Kind = {
  entity: 'targets',
  path: 'targets',
  noun: 'target',
  owner: 'upstream',
  nameOf: named('target'),
  deletion: 'It will stop receiving requests.',
}

export const keyEntity = 'keyauth_credentials'

/** Friendlier nouns and names for the bundled credential types, in the order in which the UI shows them. */
const credentialOverrides = new Map<string, Partial<Kind>>([
  [keyEntity, { noun: 'key', nameOf: ({ key }) => keyName(String(key)) }],
  ['basicauth_credentials', { noun: 'basic-auth login', nameOf: named('username') }],
  ['jwt_secrets', { noun: 'JWT secret', nameOf: ({ key }) => `issuer ${key}` }],
  ['hmacauth_credentials', { noun: 'HMAC secret', nameOf: named('username') }],
  ['mtls_auth_credentials', { noun: 'certificate name', nameOf: named('subject_name') }],
  ['oauth2_credentials', { noun: 'OAuth application', nameOf: named('name') }],
  ['acls', { noun: 'ACL group', nameOf: named('group') }],
  [members.entity, { noun: members.noun, nameOf: members.nameOf, deletion: members.deletion }],
])

/** Shows the last four characters only for a long key, since they would reveal too much of a short one. */
function keyName(key: string): string {
  // A read-only user gets a mask in place of the key.
  return key.length < 16 || key.startsWith('******') ? 'key' : `key ending in ${key.slice(-4)}`
}

/** The credential types. Empty until they have been loaded from the Admin API. */
export const credentials = signal<readonly Kind[]>([])

export function setCredentials(entities: readonly CredentialEntity[]): void {
  const order = [...credentialOverrides.keys(), ...entities.map(({ name }) => name)]
  credentials.value = entities
    .toSorted((one, other) => order.indexOf(one.name) - order.indexOf(other.name))
    .map(credentialKind)
}

function credentialKind({ name, table, paths, key, secrets, expires }: CredentialEntity): Kind {
  // A name appears in lists and titles, so it must not be a secret.
  const naming = [key ?? [], 'name', 'username'].flat().filter((field) => !secrets.includes(field))
  return {
    entity: name,
    table,
    path: paths.owned,
    commonPath: paths.all,
    owner: 'consumer',
    secrets,
    expires,
    noun: nounOfEntity(name),
    nameOf: named(...naming),
    deletion: 'Requests that depend on it will be rejected.',
    ...credentialOverrides.get(name),
  }
}

/** Guesses the singular: `door card` for `door_cards`. */
export function nounOfEntity(entity: string): string {
  return entity.replace(/s$/, '').replaceAll('_', ' ')
}

/** The kinds that have their own list view. */
export const listedKinds: readonly Kind[] = [
  routes,
  services,
  consumers,
  consumerGroups,
  plugins,
  certificates,
  upstreams,
  snis,
  caCertificates,
  vaults,
  keys,
  keySets,
]

function allKinds(): readonly Kind[] {
  return [...listedKinds, targets, ...credentials.value, members]
}

/** The kinds that rows can refer to, by the name of the referring field. */
export const referencedKinds: Readonly<Record<string, Kind>> = {
  route: routes,
  service: services,
  consumer: consumers,
  consumer_group: consumerGroups,
  upstream: upstreams,
}

/** Returns the name of the field by which other rows refer to this kind. */
export function fieldOf({ noun }: Kind): string {
  return noun.replaceAll(' ', '_')
}

export function pluralOf({ noun, plural }: Kind): string {
  return plural ?? `${noun}s`
}

export function kindOfEntity(entity: string): Kind | undefined {
  return allKinds().find((kind) => kind.entity === entity)
}

/** @param table  the table name used in events */
export function kindOfTable(table: string): Kind | undefined {
  return allKinds().find((kind) => table === (kind.table ?? `gateway_${kind.entity}`))
}

/** @param owner  the kind of the parent row in the URL path */
export function kindOfPath(path: string | undefined, owner?: Kind): Kind | undefined {
  return allKinds().find((kind) => kind.path === path && referencedKinds[kind.owner ?? ''] === owner)
}

/**
 * Returns the kind of the row that a view shows, such as key-auth credentials for
 * `/consumers/mira/key-auth/new`.
 */
export function kindOfView(path: string): Kind | undefined {
  const [, list, , inner] = path.split(/[/?]/)
  const kind = kindOfPath(list)
  return (kind && kindOfPath(inner, kind)) ?? kind
}

/** The Admin API shows a reference as an object, an event as the id. */
export function idOf(reference: Json | undefined): string | undefined {
  const id = isObject(reference) ? reference.id : reference
  return typeof id === 'string' ? id : undefined
}

/** Returns the path of a row, in the Admin API and in this page. */
export function pathOf(kind: Kind, row: Row): string {
  const owner = kind.owner && `/${referencedKinds[kind.owner]?.path}/${idOf(row[kind.owner])}`
  return `${owner ?? ''}/${kind.path}/${row.id}`
}
