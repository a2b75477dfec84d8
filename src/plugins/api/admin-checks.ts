// Checks the form of the Admin routes that a custom plugin declares. The Admin API checks that their paths
// are free.
import { isObject } from '../../base/json.ts'

const methods: readonly unknown[] = ['get', 'post', 'put', 'patch', 'delete']

/** Leaves out wildcards and everything else that has a meaning for the router. */
const pathPattern = /^\/[\w-]+(\/([\w-]+|:[a-zA-Z]\w*))*$/

/** Returns the first error in the members `adminRoutes` and `answers` of a plugin. */
export function validateAdminParts(routes: readonly unknown[], answers: unknown = {}): string | undefined {
  // `answers` is reached only through `askAll` in route handlers, so it is not checked without routes.
  if (routes.length === 0) return undefined
  if (!isObject(answers) || Object.values(answers).some((answer) => typeof answer !== 'function'))
    return 'its answers must be a table of functions'
  for (const [i, route] of routes.entries()) {
    const error = isObject(route) ? validateRoute(route) : 'it must be an object'
    if (error) return `adminRoutes[${i}]: ${error}`
  }
  return undefined
}

function validateRoute({ method, path, summary, handle }: Record<string, unknown>): string | undefined {
  if (!methods.includes(method))
    return `the method must be one of ${methods.join(', ')}, got ${JSON.stringify(method)}`
  if (typeof path !== 'string' || !pathPattern.test(path))
    return `expected a path like /badges/:code, with letters, digits, _ and -, got ${JSON.stringify(path)}`
  if (typeof summary !== 'string') return 'it requires a summary'
  return typeof handle === 'function' ? undefined : 'handle must be a function'
}
