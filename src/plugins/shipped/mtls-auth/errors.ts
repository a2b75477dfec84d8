/**
 * The issuer did not respond, or reported an outage of its own. This is the only failure that
 * `IGNORE_CA_ERROR` ignores.
 */
export class IssuerUnavailable extends Error {}
