// The prefixes that `include_base_path` puts in front of the paths of a document.
// See https://spec.openapis.org/oas/v3.1.1#server-object
import type { DocumentNode } from './document-node.ts'
import type { OasConfig } from './schema.ts'

/** Server variables multiply the base paths, and each base path has a copy of the tree. */
const basePathsMax = 32

const variablePattern = /\{([^}]*)\}/g
/** A parameter of a base path has no name, so that it cannot be confused with one of the operation. */
const anyValue = '{}'

/**
 * @param owners  in order of precedence: the first that has `servers` is used
 * @param warnings  gets the variables that accept fewer values than the document allows
 */
export function basePathsOf(
  config: OasConfig,
  owners: readonly DocumentNode[],
  warnings: Set<string>,
): ReadonlySet<string> {
  if (!config.include_base_path) return new Set([''])
  const servers = () => owners.map((owner) => owner.items('servers')).find((list) => list.length > 0)
  const paths = config.custom_base_path?.split(',') ??
    servers()?.flatMap((server) => serverPathsOf(server, warnings)) ?? ['']
  return new Set(
    paths.map((path) => `/${path.trim()}`.replace(/\/+$/, '').replace(variablePattern, anyValue)),
  )
}

/**
 * Without an `enum`, a variable allows any value. But a parameter in a path matches exactly one segment, and
 * a variable at the start is the origin. The defaults are listed too, since a literal takes precedence.
 */
function serverPathsOf(server: DocumentNode, warnings: Set<string>): string[] {
  const withDefaults = expand(server, (name, initial) => {
    if (initial.includes('/') && !/^\/\/\/?$/.test(withEmptyOrigin(initial)))
      warnings.add(
        `the server variable ${name} accepts only its default; list other paths in custom_base_path`,
      )
    return initial
  })
  const isOpen = (name: string, initial: string) =>
    !initial.includes('/') && !String(server.value.url).startsWith(`{${name}}`)
  return [...withDefaults, ...expand(server, (name, initial) => (isOpen(name, initial) ? anyValue : initial))]
}

/**
 * A variable can span the origin and the path, so the origin is removed last.
 * @param fill  returns the value of a variable without `enum`
 */
function expand(server: DocumentNode, fill: (name: string, initial: string) => string): string[] {
  const template = String(server.value.url ?? '')
  const variables = new Map(server.entries('variables'))
  let urls = [template.replace(/^\.?\/(?!\/)|^\.$/, '///')]
  for (const placeholder of new Set(template.match(variablePattern))) {
    const name = placeholder.slice(1, -1)
    const { enum: allowed, default: initial } = variables.get(name)?.value ?? { enum: anyValue }
    const values = [allowed ?? fill(name, String(initial ?? ''))].flat()
    const filled = urls.flatMap((url) =>
      values.map((value) => url.replaceAll(placeholder, () => String(value))),
    )
    urls = [...new Set(filled.map(withEmptyOrigin))]
    if (urls.length > basePathsMax) throw server.error('has too many base paths; set custom_base_path')
  }
  return urls.map((url) => withEmptyOrigin(url).replace(/^\/\//, ''))
}

/** Removes the scheme, and the host up to its next variable, so that URLs with one path become equal. */
function withEmptyOrigin(url: string): string {
  return url.replace(/^(?:[^/]*:)?\/\/(?:\{\}|[^/{])*/, '//')
}
