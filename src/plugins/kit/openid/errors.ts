/** The issuer is unreachable or gives no usable response. This does not mean that the caller is invalid. */
export class IssuerAway extends Error {}

/**
 * The issuer has rejected a code or a refresh token, or its tokens are invalid. The message has no secrets.
 */
export class GrantRefused extends Error {}
