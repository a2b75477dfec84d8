// The rows by which the nodes share one account, one order for each name, and its challenge.
import { described, issued, required, text } from '../../../model/fields.ts'
import type { Entity } from '../../../model/schema.ts'

const host = described(text({ ...required, unique: true }), 'The name that the certificate is for.')

export const acmeAccounts: Entity = {
  name: 'acme_accounts',
  description: 'The account that the acme plugin has at an issuer.',
  plainFields: ['api_uri'],
  isIssued: true,
  isLogged: false,
  secrets: ['key'],
  fields: {
    ...issued,
    api_uri: described(
      text({ ...required, unique: true }),
      'The directory of the issuer. A digest after `#` tells several accounts apart.',
    ),
    key: described(text(required), 'The private key of the account, in PEM.'),
  },
}

export const acmeOrders: Entity = {
  name: 'acme_orders',
  description: 'How far the acme plugin is with the certificate for a name.',
  plainFields: ['host', 'holder', 'basis', 'url', 'issued_by', 'error'],
  isIssued: true,
  isLogged: false,
  secrets: ['key'],
  fields: {
    ...issued,
    host,
    holder: described(text(), 'Identifies the turn of the node that works on the name.'),
    due_at: described({ type: 'integer' }, 'When a node takes the next turn, in milliseconds since 1970.'),
    basis: described(text(), 'A digest of the settings and the certificate that the last turn has seen.'),
    is_requested: described({ type: 'boolean' }, 'Whether the Admin API has asked for a new certificate.'),
    url: described(text(), 'The URL of the open order.'),
    key: described(text(), 'The private key for the open order, in PEM.'),
    issued_by: described(text(), 'The directory of the issuer of the present certificate.'),
    failures: described({ type: 'integer' }, 'The number of turns that have failed in a row.'),
    error: described(text(), 'Why the last turn has failed.'),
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
    'A challenge of an issuer, which every node answers while the acme plugin orders a certificate.',
  plainFields: ['host', 'token', 'answer'],
  isIssued: true,
  expires: true,
  lookups: ['token'],
  fields: {
    ...issued,
    host,
    token: described(text({ ...required, unique: true }), 'The end of the path that the issuer asks for.'),
    answer: described(text(required), 'The body of the response.'),
  },
}
