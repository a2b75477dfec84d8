/** The issuer gives no usable answer, which says nothing about the caller. */
export class IssuerAway extends Error {}

/**
 * The issuer has refused a code or a refresh token, or its tokens are invalid. The message has no secrets.
 */
export class GrantRefused extends Error {}
