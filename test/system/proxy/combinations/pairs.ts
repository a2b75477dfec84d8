// Pairs each check (a sample that rejects some requests, see samples.ts) with each other sample in all
// scopes, and turns pairs into configurations.
import type { JsonObject } from '../../../../src/base/json.ts'
import type { Random } from '../../../../src/base/random.ts'
import { gatewayPlugins } from '../../../../src/plugins/shipped/plugins.ts'
import { pick } from '../../../simulation/chance.ts'
import { authorityId, people } from '../../../support/plugins/security-plugin-samples.ts'
import type { Sample } from './samples.ts'

const scopes = ['global', 'service', 'route', 'consumer', 'group'] as const

export interface ScopedSample {
  readonly sample: Sample
  readonly scope: (typeof scopes)[number]
}

export interface Pair {
  readonly check: ScopedSample
  /** Undefined for a check alone. */
  readonly other: ScopedSample | undefined
  /**
   * An authentication sample that identifies the consumer, if the pair needs one and does not identify it
   * itself.
   */
  readonly login: ScopedSample | undefined
}

/** Returns the scope combinations of each check alone, and of each check with each other sample. */
export function allPairs(samples: readonly Sample[]): Pair[][] {
  const logins = samples.filter(({ name }) => name === 'key-auth')
  return samples
    .filter(({ rejects }) => rejects)
    .flatMap((check) =>
      [undefined, ...samples.filter((other) => !overlap(check, other))].map((other) =>
        scopesOf(check).flatMap((one) =>
          (other ? scopesOf(other) : [undefined]).map((two) => withLogin(one, two, logins[0] as Sample)),
        ),
      ),
    )
}

/**
 * Keeps each check alone and beside everything that serves or transcodes, all pairs of a check with
 * `meetsAll`, and a share of the other pairs, each in one of its scope combinations. Each global sample takes
 * an apply, so only a few are global.
 */
export function drawPairs(all: readonly Pair[][], random: Random, share: number): Pair[] {
  const names = [...new Set(all.flat().flatMap((pair) => partsOf(pair).map(({ sample }) => sample.name)))]
  const globals = new Set(['', ...names.filter(() => random.fraction() < share)])
  const isAlwaysDrawn = ({ check, other }: Pair) =>
    !other || other.sample.serves || other.sample.transcodes || check.sample.meetsAll
  return all
    .filter(([pair]) => !pair || isAlwaysDrawn(pair) || random.fraction() < share)
    .map((placings) => {
      const cheap = placings.filter((pair) => globals.has(globalsOf(pair)))
      return cheap.length === 0 && placings[0]?.check.sample.meetsAll ? placings : cheap
    })
    .flatMap((placings) => (placings.length > 0 ? [pick(random, placings)] : []))
}

/** Returns a key for the pair's global plugins. Pairs with the same key can share a configuration. */
export function globalsOf(pair: Pair): string {
  const globals = partsOf(pair).filter(({ scope }) => scope === 'global')
  return globals
    .map(({ sample }) => sample.name)
    .sort()
    .join(' and ')
}

export function partsOf({ check, other, login }: Pair): ScopedSample[] {
  return [check, other, login].filter((part) => part !== undefined)
}

export function describePair(pair: Pair): string {
  return partsOf(pair)
    .map(({ sample, scope }) => `${sample.name} (${scope})`)
    .join(' + ')
}

/** Only one configuration of a plugin applies to a request. */
function overlap(one: Sample, other: Sample): boolean {
  return one.plugins.some(({ name }) => other.plugins.some((plugin) => plugin.name === name))
}

function scopesOf(sample: Sample): ScopedSample[] {
  const places = scopes.map((scope) => ({ sample, scope }))
  return places.filter((place) => sample.plugins.every((plugin) => allows(plugin, place)))
}

function allows({ name, consumer }: Sample['plugins'][number], place: ScopedSample): boolean {
  const shipped = gatewayPlugins.find((plugin) => plugin.name === name)
  // A configuration for a consumer applies only to a plugin that runs after authentication.
  const isLate = shipped ? shipped.priority < 1000 : name.startsWith('late')
  if (isOfCaller(place) && (consumer || !isLate)) return false
  const field = isOfCaller(place) ? 'consumer' : place.scope
  return shipped?.schema?.fields[field]?.eq !== null
}

function isOfCaller({ scope }: ScopedSample): boolean {
  return scope === 'consumer' || scope === 'group'
}

function withLogin(check: ScopedSample, other: ScopedSample | undefined, login: Sample): Pair {
  const parts = other ? [check, other] : [check]
  const needsLogin =
    parts.some((part) => part.sample.needsConsumer || isOfCaller(part)) &&
    !parts.some(({ sample }) => sample.identifies === 'consumer')
  return { check, other, login: needsLogin ? { sample: login, scope: 'route' } : undefined }
}

/** @param pairs  by the name of their route, which is also its path. They have the same global samples. */
export function fileOf(pairs: ReadonlyMap<string, Pair>, serviceUrl: string, authority: string): JsonObject {
  const plugins = [...pairs].flatMap(([name, pair], index) =>
    partsOf(pair)
      .filter(({ scope }) => scope !== 'global' || index === 0)
      .flatMap(({ sample, scope }) =>
        sample.plugins.map((plugin) => ({ ...plugin, ...subjectsOf(scope, name) })),
      ),
  )
  return {
    _format_version: '3.0',
    ca_certificates: [{ id: authorityId, cert: authority }],
    consumer_groups: [{ name: 'staff' }],
    consumers: [...people.map(consumerOf), { username: 'nobody' }],
    services: [...pairs.keys()].map((name) => ({
      name,
      url: serviceUrl,
      routes: [{ name, paths: [`/${name}/`] }],
    })),
    plugins,
  }
}

function subjectsOf(scope: ScopedSample['scope'], name: string): JsonObject {
  return {
    global: {},
    service: { service: name },
    route: { route: name },
    consumer: { consumer: 'ann', service: name },
    group: { consumer_group: 'staff', route: name },
  }[scope] as JsonObject
}

function consumerOf(name: string): JsonObject {
  return {
    username: name,
    keyauth_credentials: [{ key: name }],
    basicauth_credentials: [{ username: name, password: name }],
    hmacauth_credentials: [{ username: name, secret: name }],
    jwt_secrets: [{ key: name, secret: name }],
    oauth2_credentials: [{ name, client_id: name, client_secret: name }],
    ...(name === 'ann' && { acls: [{ group: 'staff' }], groups: [{ name: 'staff' }] }),
  }
}
