// The variants and thresholds of traffic reports. Workers and the Admin UI use this file, so it loads no zod.

/** One value for each of the two destinations of the plugin canary. */
export type Variants<T> = { readonly canary: T; readonly original: T }

export type Variant = keyof Variants<unknown>

export function forEachVariant<T>(make: (variant: keyof Variants<T>) => T): Variants<T> {
  return { canary: make('canary'), original: make('original') }
}

/** It is a bound of the routes' buckets. */
export const slowMs = 3000
/** It lies well above `slowMs`, so that a service that gets a little slower does not seem to hang. */
export const overdueMs = 5000

/** Routes with a larger share of errors come first in lists. */
export const errorShareMax = 0.01

/** True for a route or a target that counts as failing. */
export function hasManyErrors({ errors, requests }: Record<'errors' | 'requests', number>): boolean {
  return errors > requests * errorShareMax
}
