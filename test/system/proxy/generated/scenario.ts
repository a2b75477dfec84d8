// Randomly generates a configuration and the calls that run on it at the same time.
import type { Random } from '../../../../src/base/random.ts'
import { pick } from '../../../simulation/chance.ts'

/** Kong's order of precedence for the configurations of one plugin, the most specific first. */
const scopes = ['member route', 'guest route', 'gold route', 'member', 'guest', 'gold', 'route', 'service']

/** A `member` and a `customer` have keys, a `user` has a token and no consumer, and a `guest` has neither. */
const namesOf = { member: ['member', 'gold'], customer: [], user: [], guest: ['guest'] }
type Caller = keyof typeof namesOf

/**
 * The service `drops` a call before its response, and `breaks` within it. The client aborts a hanging call.
 */
const endings = ['serves', 'serves', 'serves', 'rejects', 'fails', 'drops', 'breaks', 'hangs'] as const

/** These lie on both sides of the test node's bounds for one body and for all bodies. */
const sizes = [0, 20, 60_000, 300_000, 700_000]

export type Scenario = ReturnType<typeof drawScenario>
export type Call = ReturnType<typeof drawCall>

export function drawScenario(random: Random, calls: number) {
  const toss = () => random.fraction() < 0.5
  const isGrpc = toss() && toss()
  const changesBodies = !isGrpc && toss() && toss()
  return {
    id: random.hex(4),
    isGrpc,
    changesBodies,
    isBalanced: toss(),
    canaryBy: pick(random, [undefined, 'port', 'upstream'] as const),
    /** Each of these has a request-transformer that sends its scope to the service. */
    scopes: scopes.filter((scope) => scope === 'service' || toss()),
    plugins: (['rate-limiting-advanced', 'limit-conn', 'post-function', 'correlation-id'] as const).filter(
      toss,
    ),
    calls: Array.from({ length: calls }, () => drawCall(random, isGrpc, changesBodies)),
  }
}

function drawCall(random: Random, isGrpc: boolean, changesBodies: boolean) {
  const bytes = pick(random, sizes.slice(isGrpc ? 1 : 0, changesBodies ? -1 : undefined))
  return {
    id: random.hex(4),
    method: bytes === 0 ? 'GET' : pick(random, isGrpc ? ['POST'] : ['POST', 'PUT']),
    isHttp2: isGrpc || random.fraction() < 0.5,
    isEncrypted: random.fraction() < 0.3,
    hasLength: !isGrpc && random.fraction() < 0.4,
    bytes,
    caller: pick(random, Object.keys(namesOf) as Caller[]),
    ending: pick(random, endings),
  }
}

/** Returns a form whose text differs for each call and each offset in it. */
export function bodyOf({ id, bytes }: Call): string {
  const parts = Array.from({ length: Math.ceil(bytes / 1000) }, (_, i) => String(i).padEnd(1000, id))
  return `text=${parts.join('')}`.slice(0, bytes)
}

/** Returns the scope of the configuration that must run for this call. */
export function scopeFor({ scopes }: Scenario, { caller }: Call): string | undefined {
  const names = ['route', 'service', ...namesOf[caller]]
  return scopes.find((scope) => scope.split(' ').every((name) => names.includes(name)))
}
