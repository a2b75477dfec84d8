// The tables through which the nodes share one ACME account, one order for each host name, and its challenge.
import { described, issued, required, text } from '../../../model/fields.ts'
import type { Entity } from '../../../model/schema.ts'

const host = described(text({ ...required, unique: true }), 'The host name that the certificate is for.')

export const acmeAccounts: Entity = {
  name: 'acme_accounts',
  description: "The acme plugin's account with an issuer.",
  plainFields: ['api_uri'],
  isIssued: true,
  isLogged: false,
  secrets: ['key'],
  fields: {
    ...issued,
    api_uri: described(
      text({ ...required, unique: true }),
      "The issuer's directory. A digest after `#` distinguishes multiple accounts.",
    ),
    key: described(text(required), "The account's private key, in PEM format."),
  },
}

export const acmeOrders: Entity = {
  name: 'acme_orders',
  description: "The acme plugin's progress in obtaining a certificate for a host name.",
  plainFields: ['host', 'holder', 'basis', 'url', 'issued_by', 'error'],
  isIssued: true,
  isLogged: false,
  secrets: ['key'],
  fields: {
    ...issued,
    host,
    holder: described(text(), 'Identifies the current attempt by the node that is handling the name.'),
    due_at: described(
      { type: 'integer' },
      'When a node makes the next attempt, as Unix time in milliseconds.',
    ),
    basis: described(text(), 'A digest of the settings and certificate at the last attempt.'),
    is_requested: described(
      { type: 'boolean' },
      'Whether a new certificate was requested through the Admin API.',
    ),
    url: described(text(), 'The URL of the open order.'),
    key: described(text(), 'The private key for the open order, in PEM format.'),
    issued_by: described(text(), 'The directory of the issuer of the current certificate.'),
    failures: described({ type: 'integer' }, 'The number of consecutive failed attempts.'),
    error: described(text(), 'Why the last attempt failed.'),
  },
}

export type OrderRow = {
  readonly host: string
  readonly holder: string | null
  readonly due_at: number
  readonly basis: string | null
  readonly is_requested: boolean
  readonly url: string | null
  readonly key: string | null
  readonly issued_by: string | null
  readonly failures: number
  readonly error: string | null
}

export const acmeChallenges: Entity = {
  name: 'acme_challenges',
  description:
    "An issuer's challenge, which every node responds to while the acme plugin orders a certificate.",
  plainFields: ['host', 'token', 'answer'],
  isIssued: true,
  expires: true,
  lookups: ['token'],
  fields: {
    ...issued,
    host,
    token: described(
      text({ ...required, unique: true }),
      'The last part of the path that the issuer requests.',
    ),
    answer: described(text(required), 'The response body.'),
  },
}
