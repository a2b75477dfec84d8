/**
 * Fixes the name of each derived class, since errors are named after their classes and esbuild renames some.
 * Its option `keepNames` would do the same for every function, at a cost to each request that creates a
 * closure. Lines keep their numbers.
 */
export function keepClassNames(source: string): string {
  return source.replace(
    /^(?:export )?(?:abstract )?class (\w+) extends [\w.]+ \{/gm,
    `$& static { Object.defineProperty(this, 'name', { value: '$1' }) }`,
  )
}
