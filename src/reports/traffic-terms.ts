// The variants and thresholds of traffic reports. Workers and the Admin UI use this file, so it loads no zod.

/** One value for each of the two destinations of the canary plugin. */
export type Variants<T> = { readonly canary: T; readonly original: T }

export type Variant = keyof Variants<unknown>

export function forEachVariant<T>(create: (variant: keyof Variants<T>) => T): Variants<T> {
  return { canary: create('canary'), original: create('original') }
}

/**
 * A request counts as slow above this. The value must be one of the bucket bounds of the route latency
 * histograms.
 */
export const slowMs = 3000
/**
 * A request without a response counts as overdue after this. It is well above `slowMs`, so that a service
 * that gets a little slower does not seem to hang.
 */
export const overdueMs = 5000

/** Routes with a larger share of errors come first in lists. */
export const errorShareMax = 0.01

/** True for a route or a target that counts as failing. */
export function hasManyErrors({ errors, requests }: Record<'errors' | 'requests', number>): boolean {
  return errors > requests * errorShareMax
}

/** A fraction: `count` out of `requests` requests failed in a given way. */
export interface Share {
  readonly count: number
  readonly requests: number
}

/** Adds up the rejections of routes, by route or by service. */
export function sumRejections(
  routes: readonly { readonly id: string; readonly service: string | null; readonly rejections: Share }[],
  by: 'id' | 'service',
): Map<string, Share> {
  const sums = new Map<string, Share>()
  for (const { [by]: id, rejections } of routes) {
    if (id === null) continue
    const { count = 0, requests = 0 } = sums.get(id) ?? {}
    sums.set(id, { count: count + rejections.count, requests: requests + rejections.requests })
  }
  return sums
}
