// An OpenAPI document that is ready to match requests. Its operations are compiled at their first use.
import type { JsonObject } from '../../../base/json.ts'
import { unusableDocument } from '../../kit/validation/compilation.ts'
import { SchemaCompiler } from '../../kit/validation/schema/schema-compiler.ts'
import { basePathsOf } from './base-paths.ts'
import { DocumentNode } from './document-node.ts'
import { Operation } from './operation.ts'
import { PathTree } from './path-tree.ts'
import type { OasConfig } from './schema.ts'

const methods = ['get', 'put', 'post', 'delete', 'options', 'head', 'patch', 'trace']

export interface Api {
  readonly operations: readonly Operation[]
  readonly paths: PathTree<Operation>
  readonly compiler: SchemaCompiler
  readonly warnings: ReadonlySet<string>
}

/** @throws {UnsupportedSchema} */
export function readApi(document: JsonObject, config: OasConfig, onPause: () => void): Api {
  const root = new DocumentNode(document)
  const dialect = String(document.openapi).startsWith('3.1') ? 'openapi31' : 'openapi30'
  const skipsUnsupportedPatterns = config.skip_unsupported_patterns
  const compiler = new SchemaCompiler(document, { dialect, skipsUnsupportedPatterns, onPause })
  const context = { root, config, compiler, dialect } as const
  const warnings = new Set<string>()
  const operations: Operation[] = []
  const paths = new PathTree<Operation>()
  for (const [template, item] of root.entries('paths', (name) => !name.startsWith('x-'))) {
    if (!template.startsWith('/')) throw item.error('a path must start with /')
    for (const method of methods) {
      const node = item.child(method)
      if (!node) continue
      const operation = new Operation(method.toUpperCase(), template, [item, node], context)
      operations.push(operation)
      for (const base of basePathsOf(config, [node, item, root], warnings)) {
        paths.add(operation.method, base + template, operation)
        if (base && template === '/') paths.add(operation.method, base, operation)
      }
    }
  }
  if (operations.length === 0)
    throw unusableDocument('the document has no operations under "paths", so it would reject every request')
  return { operations, paths, compiler, warnings }
}
