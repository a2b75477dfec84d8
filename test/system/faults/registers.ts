// What clients change and ask for: each register has one value at a time, and never the same one twice.
import type { Json, JsonObject } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import type { Answer, Committed } from './history.ts'

/** Something with one value at a time, which proxied requests show. */
export interface Register {
  readonly name: string
  /** The request to an Admin API that gives it a value; missing if no client does. */
  change?(value: string): Change
  /** What to ask the proxy for, when these were its newest values. */
  target(newest: string, before: string): string
  /** What an answer to `target` says. */
  read(target: string, status: number, body: string): Pick<Answer, 'shown' | 'denied'>
}

export interface Change {
  /** Default: that for APIs. */
  readonly api?: 'gatewayAdmin'
  readonly path: string
  readonly body: JsonObject
}

/** With the values that they have at first. */
export const firstKeys = { steady: 'steady-0', rotated: 'rotated-0', keyed: 'keyed-0' }

/** On these a status other than 200 is a failure: what they take is in memory. */
export const cachedRoutes: readonly string[] = ['open', 'guarded', 'sql', 'service']

/**
 * Two APIs whose upstream changes, the second with a key that stays; a key that changes; an API changed by
 * SQL; a service whose path changes, and a key that changes for another one.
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

/** @param refusal  status for a wrong key */
function rotated(name: string, refusal: number, credential: Omit<Change, 'body'>): Register {
  return {
    name,
    // The one before, to see that it is refused, as often as the newest.
    target: (newest, before) => `/${name}?apikey=${systemRandom.fraction() < 0.5 ? newest : before}`,
    change: (value) => ({ ...credential, body: { key: value } }),
    read: (target, status) => {
      const key = target.split('=')[1]
      return status === 200 ? { shown: key } : status === refusal ? { denied: key } : {}
    },
  }
}

/** All values of all registers, as rows of the log have them. */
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
