// Accepts only webhooks that are signed with the secret (https://www.standardwebhooks.com).
import { createSecretKey } from 'node:crypto'
import { memoize } from '../../base/memoize.ts'
import { record, required, text } from '../../gateway/fields.ts'
import { hmacVerifier } from '../mac.ts'
import { definePlugin, Refusal } from '../plugin.ts'
import { forHttp, notForConsumers } from '../schema-fields.ts'

export const standardWebhooks = definePlugin({
  name: 'standard-webhooks',
  priority: 760,
  foresees: true,
  schema: {
    fields: {
      ...forHttp,
      ...notForConsumers,
      config: record({
        secret_v1: text({ ...required, referenceable: true, encrypted: true }),
        tolerance_second: { type: 'integer', ...required, default: 300, gt: -1 },
      }),
    },
  },
  open: ({ clock }) => ({
    async access(request, config) {
      const [id, timestamp, signatures] = ['id', 'timestamp', 'signature'].map((name) =>
        request.headers.get(`webhook-${name}`),
      )
      const isFresh = Math.abs(clock.now() / 1000 - Number(timestamp)) <= config.tolerance_second
      if (!id || !timestamp || !signatures || !isFresh) throw refusal
      const body = await request.readBody()
      const text = `${id}.${timestamp}.${body.toString('latin1')}`
      // Clients choose how many signatures there are, and how long the body is.
      const verifiers = keysOf(config).map((key) => hmacVerifier('sha256', key, text))
      const isSigned = signatures.split(' ').some((signature) => {
        const [version, code = ''] = signature.split(',')
        const given = Buffer.from(code, 'base64')
        return version === 'v1' && verifiers.some((isRight) => isRight(given))
      })
      if (body.length === 0 || !isSigned) throw refusal
      return undefined
    },
  }),
})

const refusal = new Refusal(400, 'Bad request')

/** Kong signs with the text of the secret, the standard with the bytes that follow `whsec_` in base64. */
const keysOf = memoize(({ secret_v1: secret }: { readonly secret_v1: string | null }) => {
  if (secret === null) throw new Error('no vault has the secret')
  const text = createSecretKey(secret, 'utf8')
  if (!secret.startsWith('whsec_')) return [text]
  return [text, createSecretKey(secret.slice('whsec_'.length), 'base64')]
})
