// Finds the credential for the user name and password in an authorization header (RFC 7617).
import type { Row } from '../../../base/json.ts'
import type { View } from '../../../catalog/catalog.ts'
import { lookupBy } from '../../../model/tables/define.ts'
import { andThen } from '../../api/plugin.ts'
import { basicCredentials, decodePair, type Pair, withoutLineFeed } from '../../kit/auth/credentials.ts'
import type { PasswordVerifier } from './password-verifier.ts'

/** The credential, null for an unknown user, false for a wrong password. */
export type Login = Row | null | false

export function findLogin(value: string, catalog: View, passwords: PasswordVerifier): Login | Promise<Login> {
  const pair = parsePair(value)
  if (!pair) return null
  const { entity } = passwords
  return andThen(catalog.one(entity, lookupBy(entity, 'username'), pair.username), (credential) =>
    // An unknown user takes as long as a wrong password.
    andThen(verifyPassword(credential, pair, passwords), (isRight) => {
      if (!credential) return null
      return isRight ? credential : false
    }),
  )
}

/** The stored password can end in a line feed too, if it came from a file. */
function verifyPassword(credential: Row | null, { username, password }: Pair, passwords: PasswordVerifier) {
  const line = withoutLineFeed(password)
  return andThen(
    passwords.isRight(credential, username, line),
    (isRight) => isRight || (line !== password && passwords.isRight(credential, username, password)),
  )
}

function parsePair(value: string): Pair | undefined {
  const encoded = basicCredentials(value)
  return encoded === undefined ? undefined : decodePair(encoded)
}
