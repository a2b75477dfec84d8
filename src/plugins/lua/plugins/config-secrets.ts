// The vault values in the configurations of a Lua plugin, which stay out of the node's log.
import type { JsonObject } from '../../../base/json.ts'
import { longestFirst, spellingsOf } from '../../../base/secret-text.ts'
import { vaultValuesOf } from '../../../model/secrets/vault-values.ts'

export class ConfigSecrets {
  readonly #byRow = new Map<string, readonly string[]>()

  /**
   * Records the vault values of one plugin row.
   * @param config  with its vault references already resolved
   */
  record(id: string, config: JsonObject): void {
    const values = vaultValuesOf(config)
    if (values.length > 0) this.#byRow.set(id, spellingsOf(values.map((value) => value.trim())))
  }

  /** See `LuaOwner.secretsOf`. */
  of(id: string | undefined): readonly string[] | undefined {
    return id === undefined ? longestFirst([...this.#byRow.values()].flat()) : this.#byRow.get(id)
  }
}
