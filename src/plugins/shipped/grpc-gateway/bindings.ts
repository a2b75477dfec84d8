// Reads from a .proto file which HTTP requests map to which gRPC methods.
import { type JsonMethod, readMethods } from '../../kit/grpc/json-methods.ts'
import { PathTemplate } from './path-template.ts'
import { fieldsAlong } from './request-json.ts'

export interface Binding {
  readonly httpMethod: string
  readonly template: PathTemplate
  readonly bodyField: string | undefined
  /** E.g. `/helloworld.Greeter/SayHello`. */
  readonly grpcPath: string
  readonly method: JsonMethod
}

/** The option `google.api.http`, as written in the .proto file. */
type HttpRule = Partial<Record<(typeof httpMethods)[number], string>> & {
  readonly custom?: { readonly kind: string; readonly path: string }
  readonly body?: string
  readonly additional_bindings?: HttpRule | readonly HttpRule[]
}

const httpMethods = ['get', 'put', 'post', 'delete', 'patch'] as const

/** @throws {Error} as `readMethods` does, for a rule that cannot work, and for a file without rules */
export async function readBindings(path: string): Promise<readonly Binding[]> {
  const bindings = [...(await readMethods(path))].flatMap(([grpcPath, method]) => {
    try {
      return rulesOf(method).flatMap((rule) => bindingsOf(rule, grpcPath, method))
    } catch (cause) {
      throw new Error(`${path}, method ${method.definition.name}: ${(cause as Error).message}`, { cause })
    }
  })
  if (bindings.length === 0) throw new Error(`${path} has no method with the option google.api.http`)
  return bindings.sort((a, b) => rankOf(a) - rankOf(b))
}

/**
 * The sort order of bindings. Specific rules come first: `/books/{id}` would also match `/books/7:move`, and
 * a rule for all methods would match the requests of a GET rule.
 */
function rankOf({ template, httpMethod }: Binding): number {
  return (template.hasVerb ? 0 : 2) + (httpMethod === '*' ? 1 : 0)
}

/** Returns the first binding that matches, with the values of its variables. */
export function findBinding(
  bindings: readonly Binding[],
  httpMethod: string,
  path: string,
): { binding: Binding; variables: ReadonlyMap<string, string> } | undefined {
  // `/books/**` also matches `/books`, but that path often has a rule of its own, which lists the books.
  for (const allowsEmptyRest of [false, true])
    for (const binding of bindings) {
      const takesMethod = binding.httpMethod === httpMethod || binding.httpMethod === '*'
      const variables = takesMethod && binding.template.match(path, allowsEmptyRest)
      if (variables) return { binding, variables }
    }
  return undefined
}

function rulesOf({ definition }: JsonMethod): HttpRule[] {
  const options: readonly Record<string, HttpRule>[] = definition.parsedOptions ?? []
  return options
    .flatMap((option) => option['(google.api.http)'] ?? option['(.google.api.http)'] ?? [])
    .flatMap((rule) => [rule, rule.additional_bindings ?? []].flat())
}

function bindingsOf(rule: HttpRule, grpcPath: string, method: JsonMethod): Binding[] {
  const patterns = [...httpMethods.map((kind) => ({ kind, path: rule[kind] })), rule.custom]
  return patterns.flatMap((pattern) => {
    if (pattern?.path === undefined) return []
    const template = new PathTemplate(pattern.path)
    const bodyField = rule.body || undefined
    const names = template.variableNames.concat(bodyField && bodyField !== '*' ? bodyField : [])
    const unknown = names.find((name) => !fieldsAlong(method.input, name))
    if (unknown !== undefined) throw new Error(`${method.input.name} has no field ${unknown}`)
    return { httpMethod: pattern.kind.toUpperCase(), template, bodyField, grpcPath, method }
  })
}
