// The keyring as the Admin API shows it. Reports only contain key ids, never keys. For compatibility, fields
// may only be added.
import { z } from 'zod'
import { count, countOrNull, flag, listOf, text, textOrNull, texts } from './member-types.ts'

const keyReport = z.object({
  id: text,
  nodes: texts.describe('the nodes that have the key in their settings'),
  needed_until: countOrNull.describe(
    'for a previous key: the log contains events encrypted with it up to this change number',
  ),
})
export type KeyReport = z.infer<typeof keyReport>

const activationReport = z.object({
  key: textOrNull.describe('null if the keyring is being disabled'),
  done: count,
  rows: countOrNull.describe('null while the activation is waiting for open writes'),
})
export type ActivationReport = z.infer<typeof activationReport>

export const keyringReport = z.object({
  active: textOrNull,
  position: count.describe('the change number of the last activation in the log, or 0'),
  ids: texts.describe('the keys on this node'),
  keys: listOf(keyReport).describe('the active key, the keys of all nodes, and the keys that the log needs'),
  nodes: texts.describe('the registered nodes'),
  unanswered: texts,
  rows: countOrNull.describe(
    'the number of entities that an activation would rewrite; null while one is running on this node',
  ),
  activation: activationReport.nullable().describe('the activation that is running on this node'),
})
export type KeyringReport = z.infer<typeof keyringReport>

export const activationResponse = z.object({
  active: textOrNull,
  rows: count,
  cluster_key_replaced: flag.describe('if false, you need to run `troop cluster rotate-key`'),
})
export type ActivationResponse = z.infer<typeof activationResponse>
