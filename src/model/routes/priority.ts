// Decides which of two matching routes wins, in the order of docs/reference/proxying.md. Kong 3.9.3 packs the
// same criteria into bits that overlap, so that a `regex_priority` of -1 beats every route there.

export interface PriorityInput {
  /** How many of methods, hosts, headers, snis and paths the route sets. */
  readonly attributes: number
  readonly headers: number
  /** Whether the route has `hosts`, and no wildcard among them. */
  readonly hasPlainHosts: boolean
  readonly isRegex: boolean
  readonly regexPriority: number
  /** The length of a path prefix, in bytes. */
  readonly pathLength: number
}

export interface Priority {
  /** Compared first: the criteria of `tierBits`, in one small integer. */
  readonly tier: number
  /**
   * Decides within a tier: the `regex_priority` of a regular expression, the length of a prefix, or
   * `priority`.
   */
  readonly withinTier: number
}

/** The lowest bit of each criterion in a tier, the most important first. */
const tierBits = {
  expression: 26,
  'four-attributes': 25,
  'plain-host': 24,
  regex: 23,
  attributes: 20,
  headers: 0,
} as const

const headersMax = 2 ** tierBits.attributes - 1

export function priorityOf(input: PriorityInput): Priority {
  const { attributes, headers, hasPlainHosts, isRegex, regexPriority, pathLength } = input
  const tier =
    (Number(attributes >= 4) << tierBits['four-attributes']) |
    (Number(hasPlainHosts) << tierBits['plain-host']) |
    (Number(isRegex) << tierBits.regex) |
    (attributes << tierBits.attributes) |
    Math.min(headers, headersMax)
  return { tier, withinTier: isRegex ? regexPriority : pathLength }
}

/** A route with an expression wins over all others. The expression counts as one attribute. */
export function expressionPriority(priority: number): Priority {
  return { tier: (1 << tierBits.expression) | (1 << tierBits.attributes), withinTier: priority }
}

/** Returns how many attributes the route sets. */
export function attributesOf({ tier }: Priority): number {
  return (tier >> tierBits.attributes) & 0b111
}

export type Criterion = keyof typeof tierBits | 'priority' | 'regex-priority' | 'path-length' | 'id'

/** Returns the first criterion in which two priorities differ, or `id` if they are equal. */
export function decisiveCriterion(a: Priority, b: Priority): Criterion {
  const criteria = Object.keys(tierBits) as (keyof typeof tierBits)[]
  const tierCriterion = criteria.find(
    (criterion) => a.tier >> tierBits[criterion] !== b.tier >> tierBits[criterion],
  )
  if (tierCriterion) return tierCriterion
  if (a.withinTier === b.withinTier) return 'id'
  if (a.tier >> tierBits.expression === 1) return 'priority'
  const isRegex = ((a.tier >> tierBits.regex) & 1) === 1
  return isRegex ? 'regex-priority' : 'path-length'
}
