// Accepts only webhooks that are signed with the secret (https://www.standardwebhooks.com).
import { createSecretKey } from 'node:crypto'
import { memoize } from '../../../base/memoize.ts'
import { withoutPartialReference } from '../../../model/checks/formats.ts'
import { Fault } from '../../../model/fault.ts'
import { described, notForConsumers, record, required, text } from '../../../model/fields.ts'
import type { InternalRequest } from '../../api/internal-request.ts'
import { Refusal } from '../../api/plugin.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { hmacVerifier } from '../../kit/auth/mac.ts'
import { deny } from '../../kit/denial.ts'
import { forHttp } from '../../kit/schema-fields.ts'

const prefix = 'whsec_'

export const standardWebhooks = defineShippedPlugin({
  name: 'standard-webhooks',
  about: { group: 'Allow or refuse', purpose: 'Verifies the signature of a webhook.' },
  priority: 760,
  traits: { role: 'refuses', admitsBySecret: true, guardsHeaders: () => true },
  foresees: true,
  precedesModel: () => true,
  checkStored: ({ secret_v1: secret }) =>
    lacksKey(String(secret)) ? `secret_v1 has no key after ${prefix}` : undefined,
  schema: {
    fields: {
      ...forHttp,
      ...notForConsumers,
      config: record({
        secret_v1: described(
          text({ ...required, referenceable: true, encrypted: true, format: checkSecret }),
          "The sender's secret, as plain text or as base64 with an optional `whsec_` prefix. `whsec_` on its own is rejected.",
        ),
        tolerance_second: described(
          { type: 'integer', ...required, default: 300, gt: -1 },
          "The maximum difference between `webhook-timestamp` and the node's clock, in seconds.",
        ),
      }),
    },
  },
  open: ({ clock }) => ({
    async access(request, config) {
      const [id, timestamp] = signedHeaders.map((name) => signedValue(request, name))
      const signatures = request.headers.get('webhook-signature')
      const isFresh = Math.abs(clock.now() / 1000 - Number(timestamp)) <= config.tolerance_second
      if (!id || !timestamp || !signatures || !isFresh) throw rejection
      // With a fraction, the start of the signed body could be moved into the timestamp.
      if (!/^\d+$/.test(timestamp))
        throw deny(request, 400, 'Bad request', 'webhook-timestamp is not an integer')
      // The sender has signed the body before request-transformer edited it.
      const body = await request.readIncomingBody()
      const text = `${id}.${timestamp}.${body.toString('latin1')}`
      // Clients choose how many signatures there are, and how long the body is.
      const verifiers = keysOf(config).map((key) => hmacVerifier('sha256', key, text))
      const isSigned = signatures.split(' ').some((signature) => {
        const [version, code = ''] = signature.split(',')
        const signatureBytes = Buffer.from(code, 'base64')
        return version === 'v1' && verifiers.some((isRight) => isRight(signatureBytes))
      })
      if (!isSigned) throw rejection
      return undefined
    },
  }),
})

const rejection = new Refusal(400, 'Bad request')

const signedHeaders = ['webhook-id', 'webhook-timestamp']

/** The service detects replays by the id, so it must get no other value than the signed one. */
function signedValue(request: InternalRequest, name: string): string | undefined {
  request.reserveHeader?.(name)
  const [value, ...others] = request.headers.all(name)
  if (others.length > 0) throw deny(request, 400, 'Bad request', `${name} is repeated`)
  return value
}

/** An empty variable in `whsec_$SECRET` leaves only the prefix, with which anybody could sign. */
function lacksKey(secret: string): boolean {
  return secret.trim() === prefix
}

function checkSecret(secret: string): Fault | undefined {
  if (lacksKey(secret)) return new Fault('plugin', `must have a key after ${prefix}`)
  return withoutPartialReference(secret)
}

/**
 * Kong signs with the secret's literal string (kong/plugins/standard-webhooks/internal.lua), and the standard
 * with its base64-decoded bytes. Both keys are accepted.
 */
const keysOf = memoize(({ secret_v1: secret }: { readonly secret_v1: string | null }) => {
  if (secret === null) throw new Error('no vault has the secret')
  const keys = [Buffer.from(secret), Buffer.from(base64In(secret), 'base64')]
  return keys.filter(({ length }) => length > 0).map((key) => createSecretKey(key))
})

/**
 * The prefix is optional. A string that is not base64 is not decoded: its valid characters alone would
 * produce a short key.
 */
function base64In(secret: string): string {
  if (secret.startsWith(prefix)) return secret.slice(prefix.length)
  return /^[A-Za-z\d+/]+={0,2}$/.test(secret) ? secret : ''
}
