// Identifies the caller of a request. Rate limits, canary and the balancer's hashing all use this same rule.

export interface Identified {
  readonly consumer: { readonly id?: unknown; readonly username?: unknown } | null
  readonly credential: { readonly id?: unknown; readonly username?: unknown } | null
}

/**
 * Returns the id of the consumer. A user of openid-connect or ldap-auth may have only a credential, and then
 * gets its id. Returns undefined for an unknown caller.
 */
export function callerIdOf({ consumer, credential }: Identified): string | undefined {
  const id = consumer?.id ?? credential?.id
  return id == null ? undefined : String(id)
}

/** Like `callerIdOf`, but prefers a username. A user of a directory or an issuer has no consumer. */
export function callerNameOf(caller: Identified): string | undefined {
  const name = (caller.consumer ?? caller.credential)?.username
  return name == null ? callerIdOf(caller) : String(name)
}
