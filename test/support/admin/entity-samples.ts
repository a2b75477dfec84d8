// How a user creates each entity in the Admin UI, in the order that references need.
import type { JsonObject } from '../../../src/base/json.ts'
import { certificate, certificateKey, rootCertificate } from '../network/certificate.ts'

interface EntitySample {
  readonly view: string
  /** The link in that view that opens the form. */
  readonly adds: string
  /** By label: a string, or the id of an earlier sample. */
  readonly typed: Readonly<Record<string, string | { readonly idOf: string }>>
  /** Some fields of the stored entity. */
  readonly expected: JsonObject
}

function sample(
  view: string,
  adds: string,
  typed: EntitySample['typed'],
  expected: JsonObject = {},
): EntitySample {
  return { view, adds, typed, expected }
}

const named = (view: string, adds: string, typed: EntitySample['typed'] = {}) =>
  sample(view, adds, { Name: 'every', ...typed }, { name: 'every' })

const consumer = '/consumers/everyone'

export const entitySamples: Readonly<Record<string, EntitySample>> = {
  vaults: sample(
    '/vaults',
    'New vault',
    { Prefix: 'every', 'Variable or file prefix': 'EVERY_' },
    { name: 'env', prefix: 'every', config: { prefix: 'EVERY_' } },
  ),
  ca_certificates: sample(
    '/ca_certificates',
    'New CA certificate',
    { Certificate: rootCertificate },
    { cert: rootCertificate },
  ),
  certificates: sample(
    '/certificates',
    'New certificate',
    { Certificate: certificate, Key: certificateKey },
    { cert: certificate },
  ),
  snis: named('/snis', 'New server name', { Certificate: { idOf: 'certificates' } }),
  key_sets: named('/key-sets', 'New key set'),
  keys: sample(
    '/key-sets/every',
    'Add a key',
    { Name: 'every-key', 'Key ID': 'first', 'Private key': certificateKey },
    { kid: 'first', pem: { private_key: certificateKey, public_key: null } },
  ),
  upstreams: named('/upstreams', 'New upstream'),
  targets: sample('/upstreams/every', 'Add a target', { Target: '127.0.0.1:1' }, { target: '127.0.0.1:1' }),
  services: named('/services', 'New service', { Host: 'every' }),
  routes: named('/routes', 'New route', { Service: 'every', Paths: '/every' }),
  plugins: sample('/plugins/new', 'cors', { Route: 'every' }, { name: 'cors' }),
  consumers: sample('/consumers', 'New consumer', { Username: 'everyone' }, { username: 'everyone' }),
  consumer_groups: named('/consumer_groups', 'New consumer group'),
  consumer_group_consumers: sample('/consumer_groups/every', 'Add a member', { Consumer: 'everyone' }),
  keyauth_credentials: sample(consumer, 'Add a key', { Key: 'every' }, { key: 'every' }),
  basicauth_credentials: sample(
    consumer,
    'Add a basic-auth login',
    { Username: 'every', Password: 'sesame' },
    { username: 'every' },
  ),
  jwt_secrets: sample(consumer, 'Add a JWT secret', { Key: 'every' }, { key: 'every' }),
  hmacauth_credentials: sample(consumer, 'Add an HMAC secret', { Username: 'every' }, { username: 'every' }),
  mtls_auth_credentials: sample(
    consumer,
    'Add a certificate name',
    { 'Subject name': 'every', 'CA certificate': { idOf: 'ca_certificates' } },
    { subject_name: 'every' },
  ),
  oauth2_credentials: named(consumer, 'Add an OAuth application'),
  acls: sample(consumer, 'Add an ACL group', { Group: 'every' }, { group: 'every' }),
  badges: sample(consumer, 'Add a badge', { Code: 'every-sesame' }, { code: 'every-sesame' }),
}
