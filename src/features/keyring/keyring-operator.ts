// Reports the keys of all nodes, and activates a key if all of them have it.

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
  readonly cluster: Pick<Cluster, 'queryAll' | 'rotateKey'>
  /** Runs the activation in a child process. */
  readonly activateKey: (
    request: ActivationRequest,
    onProgress: (progress: ActivationProgress) => void,
  ) => Promise<Committed<number>>
  readonly plugins: () => readonly Plugin[]
  readonly logger: Logger
}

const keyringReply = z.object({
  ids: z.array(z.string()),
  /** The columns that the node declares as secret. It may have plugins that the activating node lacks. */
  columns: z.record(z.string(), z.record(z.string(), z.enum(['value', 'key']))),
})

const keyringQuery = new QueryDefinition('keyring', z.object({}), keyringReply)

type KeyringReply = z.infer<typeof keyringReply>

/** By registered node; undefined for a node that does not reply. */
type NodeReplies = ReadonlyMap<string, KeyringReply | undefined>

export function keyringHandlers(keyring: Keyring, plugins: () => readonly Plugin[]): QueryHandlers {
  return keyringQuery.handleWith(() => ({ ids: keyring.ids, columns: sealedColumnsOf(plugins()) }))
}

export class KeyringOperator {
  readonly #deps: KeyringOperatorDeps
  #running: ActivationReport | null = null

  constructor(deps: KeyringOperatorDeps) {
    this.#deps = deps
  }

  async report(): Promise<KeyringReport> {
    const { database } = this.#deps
    const [{ active, position, neededUntil }, replies] = await Promise.all([
      readKeyring(database),
      this.#queryNodes(),
    ])
    const keyIdsByNode = new Map([...replies].map(([name, reply]) => [name, reply?.ids]))
    const nodes = [...keyIdsByNode.keys()]
    const ids = new Set(
      [active ?? [], ...neededUntil.keys(), ...keyIdsByNode.values()].flatMap((idOrIds) => idOrIds ?? []),
    )
    return {
      active,
      position,
      ids: database.keyring.ids,
      keys: [...ids].map((id) => ({
        id,
        nodes: nodes.filter((name) => keyIdsByNode.get(name)?.includes(id)),
        needed_until: neededUntil.get(id) ?? null,
      })),
      nodes,
      unanswered: nodes.filter((name) => !keyIdsByNode.get(name)),
      rows: this.#running ? null : await countSealedRows(database, this.#columnsOf(replies)),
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
      const replies = keyId === null ? new Map() : await this.#queryNodes()
      if (keyId !== null) this.#requireEverywhere(keyId, replies)
      const request = { keyId, columns: this.#columnsOf(replies), actor }
      const { value: rows, ...committed } = await activateKey(request, (progress) => {
        this.#running &&= { key: keyId, ...progress }
      })
      const fields = { keyId, rows, position: committed.stamp.position, actor: nameOfActor(actor) }
      if (keyId === null) logger.warn('keyring switched off: secrets are stored in clear', fields)
      else logger.info('key of the keyring activated', fields)
      return { rows, written: { ...committed, rows: [] } }
    } catch (error) {
      // Logged, because the caller may have disconnected after minutes of waiting.
      logger.warn('activation of the keyring failed', { keyId, error })
      throw error
    } finally {
      this.#running = null
    }
  }

  /**
   * Older dumps have the cluster's key in plaintext, or under a key that is being replaced.
   * @returns false if the replacement has failed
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
  #columnsOf(replies: NodeReplies): SealedColumns {
    const all = { ...sealedColumnsOf(this.#deps.plugins()) }
    for (const reply of replies.values())
      for (const [table, kinds] of Object.entries(reply?.columns ?? {}))
        all[table] = { ...kinds, ...all[table] }
    return all
  }

  #requireEverywhere(keyId: string, replies: NodeReplies): void {
    const keyIdsByNode = [...replies].map(([name, reply]) => [name, reply?.ids] as const)
    const lacking = keyIdsByNode.filter(([, ids]) => ids && !ids.includes(keyId)).map(([name]) => name)
    if (lacking.length > 0)
      throw new ActivationRefused(
        `the key ${keyId} is missing on ${joinWithAnd(lacking)}`,
        'add it to keyring_keys on all nodes',
      )
    const silent = keyIdsByNode.filter(([, ids]) => !ids).map(([name]) => name)
    if (silent.length > 0)
      throw new ActivationRefused(
        `${joinWithAnd(silent)} did not confirm the key ${keyId}`,
        'start or upgrade these nodes, or remove any that no longer exist: troop cluster force-leave <name>',
      )
  }

  async #queryNodes(): Promise<NodeReplies> {
    const replies = await keyringQuery.queryAll(this.#deps.cluster, {})
    return new Map([...replies].sort(([a], [b]) => a.localeCompare(b)))
  }
}
