// NTLM and Negotiate authenticate a connection, not a request (RFC 4559, 6): the next request on it has the
// same identity. So such a connection is reserved for the client that logged in.

/** The client that a connection is reserved for. */
export interface LoginOwner {
  readonly connection: object
  readonly address: string | undefined
}

/** @param value  the value of a header with the `authentication` flag, which can list several schemes */
export function isConnectionLogin(value: string): boolean {
  return /(?:^|,)\s*(?:ntlm|negotiate)(?:[\s,]|$)/i.test(value)
}
