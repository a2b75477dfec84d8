// Identifies the caller of a request. Rate limits, canary and the balancer's hashing all use this same rule.

export interface Identified {
  readonly consumer: { readonly id?: unknown } | null
  readonly credential: { readonly id?: unknown } | null
}

/**
 * Returns the id of the consumer. A user of openid-connect or ldap-auth may have only a credential, and then
 * gets its id. Returns undefined for an unknown caller.
 */
export function callerIdOf({ consumer, credential }: Identified): string | undefined {
  const id = consumer?.id ?? credential?.id
  return id == null ? undefined : String(id)
}
