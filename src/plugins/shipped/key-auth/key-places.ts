// Finds API keys in requests, and hides them.

import { decodeHeader } from '../../../base/http/header-text.ts'
import type { PluginRequest } from '../../api/request.ts'
import { queryValues, withoutParameter } from '../../kit/query.ts'

export interface KeyPlace {
  /** Undefined stands for a name without a value. */
  values(request: PluginRequest, name: string): readonly (string | undefined)[]
  remove(request: PluginRequest, name: string): void
}

export const inQuery: KeyPlace = {
  values: ({ query }, name) => queryValues(query, name),
  remove(request, name) {
    request.query = withoutParameter(request.query, name)
  },
}

export const inHeaders: KeyPlace = {
  values: ({ headers }, name) => headers.all(name).map(decodeHeader),
  remove: ({ headers }, name) => headers.remove(name),
}

/** Null stands for a key that is given several times: it is unclear which one is meant. */
export type Key = string | null

/**
 * Returns the first key, by name, then by place. A hidden one is removed before it is checked: even if the
 * request is refused, no log contains it.
 */
export function takeKey(
  request: PluginRequest,
  names: readonly string[],
  places: readonly KeyPlace[],
  isHidden: boolean,
): Key | undefined {
  for (const name of names) {
    for (const place of places) {
      const [key, ...others] = place.values(request, name)
      if (!key && others.length === 0) continue
      if (isHidden) for (const each of places) each.remove(request, name)
      return others.length > 0 ? null : key
    }
  }
  return undefined
}
