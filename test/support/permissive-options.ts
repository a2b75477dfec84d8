// The components of a node have no defaults for their security options. These permissive values are for tests
// that are not about security.
import { Keyring } from '../../src/base/keyring.ts'

/** Returns a new keyring each time, since a keyring remembers the values that it could not decrypt. */
export function noKeys(): Keyring {
  return new Keyring([])
}

/** For a `Database` without TLS and without keys. */
export const plainDatabase = { ssl: false, keyringKeys: [] } as const

/** For an `AdminServer` with Node's versions of TLS, and without a load balancer. */
export const plainListener = { tlsPolicy: {}, trustedIps: [] } as const

/** References to the vault `env` may read any variable. */
export const anyVariable = { envPrefix: undefined }
