// /keyring: the keys that seal (encrypt) secrets, and the single operation that enables, rotates or disables
// encryption.

import { z } from 'zod'
import { writeHeaders } from '../../admin/kong3/entity-routes.ts'
import { readInput } from '../../admin/kong3/input.ts'
import { type AdminOperation, jsonResponse } from '../../admin/server/admin-operation.ts'
import { type DeliveryOptions, deliver } from '../../admin/server/delivery.ts'
import { badRequest } from '../../admin/server/errors.ts'
import { send } from '../../admin/server/reply.ts'
import { actorOf } from '../../admin/server/request.ts'
import { type ActivationResponse, activationResponse, keyringReport } from '../../reports/keyring.ts'
import { text } from '../../reports/member-types.ts'
import type { KeyringOperator } from './keyring-operator.ts'

/** Each node loads all rows again, which takes longer than applying a change. */
const reloadLimitMs = 60_000

export function keyringRoutes(keyring: KeyringOperator, options: DeliveryOptions): readonly AdminOperation[] {
  return [
    {
      method: 'get',
      path: '/keyring',
      summary:
        'Returns the active key, the nodes that have each key, and the keys that the change log requires',
      right: 'read',
      responses: {
        200: jsonResponse('Key ids only, never the keys themselves', keyringReport),
        503: 'The database is unreachable',
      },
      handle: async (ctx) => send(ctx, 200, await keyring.report()),
    },
    {
      method: 'post',
      path: '/keyring/activate',
      summary:
        'Seals all secrets with a key, or reverts them to plaintext; other writes wait until it finishes',
      body: z.object({ key: text.describe('a key id, or `none`') }),
      responses: {
        200: jsonResponse('The key is active', activationResponse, writeHeaders),
        400: 'No id was specified',
        409: 'A node is missing the key, or an entity blocks the activation; nothing was changed',
        503: 'The database is unreachable or busy',
      },
      async handle(ctx) {
        const active = parseKeyId((await readInput(ctx)).input.key)
        const { rows, written } = await keyring.activate(active, actorOf(ctx))
        await deliver(ctx, written, {
          ...options,
          ackTimeoutMs: Math.max(options.ackTimeoutMs, reloadLimitMs),
        })
        const body: ActivationResponse = {
          active,
          rows,
          cluster_key_replaced: await keyring.replaceClusterKey(),
        }
        send(ctx, 200, body)
      },
    },
  ]
}

/** The message does not repeat the value, which may be the key itself. */
function parseKeyId(given: unknown): string | null {
  const id = typeof given === 'string' ? given.trim().toLowerCase() : ''
  if (id === 'none') return null
  if (/^[\da-f]{16}$/.test(id)) return id
  throw badRequest('key: expected a key id of 16 hex digits, or none')
}
