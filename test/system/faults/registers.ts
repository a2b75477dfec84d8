// Registers are the pieces of configuration that the fault injection clients write and read. Each has one
// value at a time, and never the same value twice.
import type { Json, JsonObject } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import type { Committed, ProxyResponse } from './history.ts'

/** A piece of configuration whose current value proxied requests reveal. */
export interface Register {
  readonly name: string
  /** Returns the Admin API request that sets a value. Undefined if no client writes this register. */
  change?(value: string): Change
  /** Returns the request target for the proxy, given the two newest values. */
  target(newest: string, before: string): string
  /** Extracts the register's value from a response to `target`. */
  read(target: string, status: number, body: string): Pick<ProxyResponse, 'shown' | 'denied'>
}

export interface Change {
  /** Default: the Admin API of Kong 0.8. */
  readonly api?: 'gatewayAdmin'
  readonly path: string
  readonly body: JsonObject
}

/** The initial values of the API keys. */
export const firstKeys = { steady: 'steady-0', rotated: 'rotated-0', keyed: 'keyed-0' }

/** On these routes, any status other than 200 is a failure, since all that they need is cached. */
export const cachedRoutes: readonly string[] = ['open', 'guarded', 'sql', 'service']

/**
 * Returns the registers: two APIs whose upstream changes, the second with a fixed key; a key that changes; an
 * API that is changed by SQL; a service whose path changes; and a changing key for another service.
 * @param rotating  ids of the keys that change
 */
export function registersOn(
  upstream: string,
  rotating: { readonly api: string; readonly service: string },
): readonly Register[] {
  const route = (name: string, query = ''): Register => ({
    name,
    target: () => `/${name}${query}`,
    change: (value) => ({ path: `/apis/${name}`, body: { upstream_url: `${upstream}/${value}` } }),
    read: (_, status, body) => ({ shown: status === 200 ? /^\/([\w-]+)/.exec(body)?.[1] : undefined }),
  })
  const { change: _, ...bySql } = route('sql')
  return [
    route('open'),
    route('guarded', `?apikey=${firstKeys.steady}`),
    rotated('rotated', 403, { path: `/consumers/rotating/key-auth/${rotating.api}` }),
    bySql,
    {
      ...route('service'),
      change: (value) => ({ api: 'gatewayAdmin', path: '/services/service', body: { path: `/${value}` } }),
    },
    rotated('keyed', 401, {
      api: 'gatewayAdmin',
      path: `/consumers/rotating/key-auth/${rotating.service}`,
    }),
  ]
}

/** @param rejectionStatus  the status for a wrong key */
function rotated(name: string, rejectionStatus: number, credential: Omit<Change, 'body'>): Register {
  return {
    name,
    // Sends the previous key as often as the newest, to check that it is rejected.
    target: (newest, before) => `/${name}?apikey=${systemRandom.fraction() < 0.5 ? newest : before}`,
    change: (value) => ({ ...credential, body: { key: value } }),
    read: (target, status) => {
      const key = target.split('=')[1]
      return status === 200 ? { shown: key } : status === rejectionStatus ? { denied: key } : {}
    },
  }
}

/** Extracts all values of all registers from the rows of the event log. */
export function committedOf(
  rows: readonly { readonly position: string; readonly body: string }[],
): Committed[] {
  return rows.flatMap(({ position, body }) => {
    const { entity, new: row } = JSON.parse(body) as { entity: string; new: JsonObject | null }
    const value = row && registerValue(entity, row)
    const register = /^(open|guarded|rotated|sql|service|keyed)-/.exec(String(value))?.[1]
    return register === undefined ? [] : [{ register, value: String(value), position: Number(position) }]
  })
}

function registerValue(entity: string, { name, key, upstream_url: url, path }: JsonObject): Json | undefined {
  if (entity.endsWith('keyauth_credentials')) return key
  if (entity === 'gateway_services') return String(path).slice(1)
  return entity === 'apis' && name !== 'rotated' ? String(url).split('/').at(-1) : undefined
}
