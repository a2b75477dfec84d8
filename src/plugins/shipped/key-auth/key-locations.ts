// Finds API keys in requests, and hides them.

import { decodeHeader } from '../../../base/http/header-text.ts'
import type { PluginRequest } from '../../api/request.ts'
import { credentialValues, noteHidden, removeParameter, withhold } from '../../kit/auth/hidden-credentials.ts'
import { queryValues } from '../../kit/query.ts'

export interface KeyLocation {
  readonly kind: 'query' | 'header' | 'body'
  /** Undefined stands for a name without a value. */
  values(request: PluginRequest, name: string): readonly (string | undefined)[]
  remove(request: PluginRequest, name: string): void
}

export const inQuery: KeyLocation = {
  kind: 'query',
  values: ({ query }, name) => queryValues(query, name),
  remove: removeParameter,
}

export const inHeaders: KeyLocation = {
  kind: 'header',
  values: (request, name) => credentialValues(request, name).map(decodeHeader),
  remove: (request, name) => (isAuthorization(name) ? withhold(request, name) : request.headers.remove(name)),
}

/** Other plugins read that header too. */
export function isAuthorization(name: string): boolean {
  return name.length === 'authorization'.length && name.toLowerCase() === 'authorization'
}

/** Null stands for a key that is sent several times: it is unclear which value is meant. */
export type Key = string | null

/**
 * Returns the first key, by name and then by location. With `isHidden`, the key is removed before it is
 * checked, so that the service of an anonymous caller does not get it either.
 */
export function takeKey(
  request: PluginRequest,
  names: readonly string[],
  locations: readonly KeyLocation[],
  isHidden: boolean,
): Key | undefined {
  for (const name of names) {
    for (const location of locations) {
      const [key, ...others] = location.values(request, name)
      if (!key && others.length === 0) continue
      if (isHidden) hideEverywhere(request, names, locations, name, key)
      return others.length > 0 ? null : key
    }
  }
  return undefined
}

/** Removes `name` with any value, and the other names if they have the same key. */
function hideEverywhere(
  request: PluginRequest,
  names: readonly string[],
  locations: readonly KeyLocation[],
  name: string,
  key: string | undefined,
): void {
  for (const each of names)
    for (const location of locations) {
      const hasKey = location.values(request, each).includes(key)
      if (hasKey && location.kind !== 'body') noteHidden(request, location.kind, each)
      if (hasKey || each === name) location.remove(request, each)
    }
}
