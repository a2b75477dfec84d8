// An OpenAPI document that is ready to match requests. Its operations are compiled at their first use.
import type { JsonObject } from '../../../base/json.ts'
import { unusableDocument } from '../../kit/validation/compilation.ts'
import { type CompilerOptions, SchemaCompiler } from '../../kit/validation/schema/schema-compiler.ts'
import { DocumentNode } from './document-node.ts'
import { Operation } from './operation.ts'
import { PathTree } from './path-tree.ts'
import type { OasConfig } from './schema.ts'

const methods = ['get', 'put', 'post', 'delete', 'options', 'head', 'patch', 'trace']

/** Server variables multiply the base paths, and each base path has a copy of the tree. */
const basePathsMax = 32

export interface Api {
  readonly operations: readonly Operation[]
  readonly paths: PathTree<Operation>
}

/** @throws {UnsupportedSchema} */
export function readApi(
  document: JsonObject,
  config: OasConfig,
  options: Omit<CompilerOptions, 'dialect'>,
): Api {
  const root = new DocumentNode(document)
  const dialect = String(document.openapi).startsWith('3.1') ? 'openapi31' : 'openapi30'
  const context = { root, config, compiler: new SchemaCompiler(document, { dialect, ...options }) }
  const operations: Operation[] = []
  const paths = new PathTree<Operation>()
  for (const [template, item] of root.entries('paths', (name) => !name.startsWith('x-'))) {
    if (!template.startsWith('/')) throw item.error('a path must start with /')
    for (const method of methods) {
      const node = item.child(method)
      if (!node) continue
      const operation = new Operation(method.toUpperCase(), template, [item, node], context)
      operations.push(operation)
      for (const base of basePathsOf(config, [node, item, root])) {
        paths.add(operation.method, base + template, operation)
        if (base && template === '/') paths.add(operation.method, base, operation)
      }
    }
  }
  if (operations.length === 0)
    throw unusableDocument('the document has no operations under "paths", so it would reject every request')
  return { operations, paths }
}

/** @param owners  in order of precedence: the first that has `servers` is used */
function basePathsOf(config: OasConfig, owners: readonly DocumentNode[]): ReadonlySet<string> {
  if (!config.include_base_path) return new Set([''])
  const servers = () => owners.map((owner) => owner.items('servers')).find((list) => list.length > 0)
  const paths = config.custom_base_path?.split(',') ?? servers()?.flatMap(serverPathsOf) ?? ['']
  return new Set(paths.map((path) => `/${path.trim()}`.replace(/\/+$/, '')))
}

/** A variable expands to each value of its `enum`, or else to its default. */
function serverPathsOf(server: DocumentNode): string[] {
  const withoutOrigin = (url: string) => url.replace(/^(?:[^/]*:)?\/\/[^/]*|^\.(?=\/|$)/, '')
  let paths = [withoutOrigin(String(server.value.url ?? ''))]
  for (const [name, { value: variable }] of server.entries('variables')) {
    const values = [variable.enum ?? variable.default ?? ''].flat()
    const filled = paths.flatMap((path) =>
      values.map((value) => path.replaceAll(`{${name}}`, () => String(value))),
    )
    paths = [...new Set(filled.map(withoutOrigin))]
    if (paths.length > basePathsMax) throw server.error('has too many base paths; set custom_base_path')
  }
  return paths
}
