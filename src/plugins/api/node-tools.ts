// The tools that only shipped plugins and Lua use in `rewrite` and `access`. The package does not export
// these types.
import type { PluginRow } from '../../model/entity-rows.ts'
import type { AccessTools } from './plugin.ts'

/** The tools of a plugin for routes. For an API, `plugin` has other fields. */
export interface TypedTools extends AccessTools {
  readonly plugin: PluginRow
}

/** One run of the plugins for a request. A change of the configuration can make another one follow. */
export interface Attempt {
  /**
   * Call it after a wait that can be long, but not if the wait was over in an earlier attempt.
   * @throws {Refusal} if the request's route or a row that it has looked up has changed. It then starts over.
   */
  resume(): void
  /** Discards this attempt by throwing. The request restarts from routing. */
  restart(): never
  /** Calls `listener` with this attempt or a later one, once the result of that attempt counts. */
  onAccepted(listener: (accepted: Attempt) => void): void
}

/** The tools that the phases `rewrite` and `access` of a node get. */
export interface NodeTools extends AccessTools {
  readonly attempt: Attempt
  /** True if the operator's own code runs later, and so may change any part of the request. */
  readonly precedesCode?: boolean | undefined
  /** True for a dry run of `troop explain`. It may lack the body that a real request would have. */
  readonly isDescribed?: boolean
}

export function attemptOf(tools: AccessTools): Attempt {
  return (tools as NodeTools).attempt
}
