// The parts of a node have no default for a guard. These are the values for tests that are about something
// else.
import { Keyring } from '../../src/base/keyring.ts'

/** Returns a new keyring each time, since one remembers the values that it could not open. */
export function noKeys(): Keyring {
  return new Keyring([])
}

/** For a `Database` without TLS and without keys. */
export const plainDatabase = { ssl: false, keyringKeys: [] } as const

/** For an `AdminServer` with Node's versions of TLS, and without a load balancer. */
export const plainListener = { tlsPolicy: {}, trustedIps: [] } as const

/** References to the vault `env` may read any variable. */
export const anyVariable = { envPrefix: undefined }
