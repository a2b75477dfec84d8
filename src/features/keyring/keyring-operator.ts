// Reports the keys of all nodes, and activates one if all of them have it.

import { z } from 'zod'
import { type Actor, nameOfActor } from '../../base/actor.ts'
import type { Keyring } from '../../base/keyring.ts'
import { joinWithAnd } from '../../base/list.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { QueryHandlers } from '../../cluster/cluster-query.ts'
import { QueryDefinition } from '../../cluster/query-definition.ts'
import { ActivationRefused } from '../../datastore/keyring/errors.ts'
import {
  type ActivationProgress,
  type ActivationRequest,
  countSealedRows,
  readKeyring,
} from '../../datastore/keyring/keyring.ts'
import type { Committed, Database } from '../../datastore/postgres/database.ts'
import type { SealedColumns } from '../../datastore/postgres/sealing.ts'
import { sealedColumnsOf } from '../../node/host/sealed-columns.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'
import type { ActivationReport, KeyringReport } from '../../reports/keyring.ts'

export interface KeyringOperatorDeps {
  readonly database: Database
  readonly cluster: Pick<Cluster, 'ask' | 'rotateKey'>
  /** Runs the activation in a child process. */
  readonly activateKey: (
    request: ActivationRequest,
    onProgress: (progress: ActivationProgress) => void,
  ) => Promise<Committed<number>>
  readonly plugins: () => readonly Plugin[]
  readonly logger: Logger
}

const answer = z.object({
  ids: z.array(z.string()),
  /** Those that the node declares. It may have plugins that the activating node lacks. */
  columns: z.record(z.string(), z.record(z.string(), z.enum(['value', 'key']))),
})

const question = new QueryDefinition('keyring', z.object({}), answer)

type Answer = z.infer<typeof answer>

/** By registered node; undefined for a node that does not answer, or is older than 0.5.0. */
type NodeAnswers = ReadonlyMap<string, Answer | undefined>

export function keyringAnswers(keyring: Keyring, plugins: () => readonly Plugin[]): QueryHandlers {
  return question.handleWith(() => ({ ids: keyring.ids, columns: sealedColumnsOf(plugins()) }))
}

export class KeyringOperator {
  readonly #deps: KeyringOperatorDeps
  #running: ActivationReport | null = null

  constructor(deps: KeyringOperatorDeps) {
    this.#deps = deps
  }

  async report(): Promise<KeyringReport> {
    const { database } = this.#deps
    const [{ active, position, neededUntil }, answers] = await Promise.all([
      readKeyring(database),
      this.#askNodes(),
    ])
    const held = new Map([...answers].map(([name, given]) => [name, given?.ids]))
    const nodes = [...held.keys()]
    const ids = new Set([active ?? [], ...neededUntil.keys(), ...held.values()].flatMap((some) => some ?? []))
    return {
      active,
      position,
      ids: database.keyring.ids,
      keys: [...ids].map((id) => ({
        id,
        nodes: nodes.filter((name) => held.get(name)?.includes(id)),
        needed_until: neededUntil.get(id) ?? null,
      })),
      nodes,
      unanswered: nodes.filter((name) => !held.get(name)),
      rows: this.#running ? null : await countSealedRows(database, this.#columnsOf(answers)),
      activation: this.#running,
    }
  }

  /**
   * @param keyId  null switches the keyring off
   * @throws {ActivationRefused} unless every registered node has the key
   */
  async activate(keyId: string | null, actor: Actor) {
    const { activateKey, logger } = this.#deps
    if (this.#running)
      throw new ActivationRefused('another activation is in progress', 'wait for it to finish')
    this.#running = { key: keyId, done: 0, rows: null }
    try {
      const answers = keyId === null ? new Map() : await this.#askNodes()
      if (keyId !== null) this.#requireEverywhere(keyId, answers)
      const request = { keyId, columns: this.#columnsOf(answers), actor }
      const { value: rows, ...committed } = await activateKey(request, (progress) => {
        this.#running &&= { key: keyId, ...progress }
      })
      const fields = { keyId, rows, position: committed.stamp.position, actor: nameOfActor(actor) }
      if (keyId === null) logger.warn('keyring switched off: secrets are stored in clear', fields)
      else logger.info('key of the keyring activated', fields)
      return { rows, written: { ...committed, rows: [] } }
    } catch (error) {
      // After minutes, the caller may be gone.
      logger.warn('activation of the keyring failed', { keyId, error })
      throw error
    } finally {
      this.#running = null
    }
  }

  /**
   * Older dumps have the cluster's key in clear, or under a key that is being replaced.
   * @returns false if it has failed
   */
  async replaceClusterKey(): Promise<boolean> {
    const { cluster, logger } = this.#deps
    try {
      await cluster.rotateKey()
      return true
    } catch (error) {
      logger.warn('cluster key not replaced after an activation of the keyring', { error })
      return false
    }
  }

  /** Returns the columns that any node declares. */
  #columnsOf(answers: NodeAnswers): SealedColumns {
    const all = { ...sealedColumnsOf(this.#deps.plugins()) }
    for (const given of answers.values())
      for (const [table, kinds] of Object.entries(given?.columns ?? {}))
        all[table] = { ...kinds, ...all[table] }
    return all
  }

  #requireEverywhere(keyId: string, answers: NodeAnswers): void {
    const held = [...answers].map(([name, given]) => [name, given?.ids] as const)
    const lacking = held.filter(([, ids]) => ids && !ids.includes(keyId)).map(([name]) => name)
    if (lacking.length > 0)
      throw new ActivationRefused(
        `the key ${keyId} is missing on ${joinWithAnd(lacking)}`,
        'add it to keyring_keys on all nodes',
      )
    const silent = held.filter(([, ids]) => !ids).map(([name]) => name)
    if (silent.length > 0)
      throw new ActivationRefused(
        `${joinWithAnd(silent)} did not confirm the key ${keyId}`,
        'start or upgrade these nodes, or remove any that no longer exist: troop cluster force-leave <name>',
      )
  }

  async #askNodes(): Promise<NodeAnswers> {
    const answers = await question.queryAll(this.#deps.cluster, {})
    return new Map([...answers].sort(([a], [b]) => a.localeCompare(b)))
  }
}
