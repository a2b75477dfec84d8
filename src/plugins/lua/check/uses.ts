// Finds the globals and modules that a Lua chunk uses, also through local variables that alias them.
import type { CallExpression, Chunk, Expression, Node } from 'luaparse'

/** A global or a module, with the members that are read from it. */
export interface Reference {
  /** Undefined for a global, which is then the first of `names`. */
  readonly module?: string
  readonly names: readonly string[]
}

export interface Use extends Reference {
  readonly line: number
  /** `try` is a module that `pcall` requires, so the code can do without it. */
  readonly kind: 'read' | 'write' | 'try'
  /** Set for a call of `ngx.re` whose pattern is a literal. */
  readonly regex?: { readonly pattern: string; readonly options: string }
  /** True for a call of `io.open` with a literal mode that writes. */
  readonly writesFile?: boolean
  /** Set for a call of `kong.worker_events.register` whose source is a literal. */
  readonly event?: { readonly source: string; readonly name: string | undefined }
  /** True if an `if` tests the name first, so that the code can do without it. */
  readonly isTested?: boolean
}

/** Returns the uses in the order of the text. Names that are computed at run time are not found. */
export function findUses(chunk: Chunk): Use[] {
  const finder = new UseFinder()
  finder.visit(chunk)
  return finder.uses
}

/**
 * Maps each local variable to the global or module that it aliases, or to undefined if it has any other
 * value.
 */
type Scope = Map<string, Reference | undefined>

class UseFinder {
  readonly uses: Use[] = []
  readonly #scopes: Scope[] = []
  /** The names that the enclosing conditions test. */
  readonly #tested: string[] = []

  visit(node: Node): void {
    const reference = this.#referenceOf(node)
    if (reference) this.#add(reference, node, 'read')
    else this.#visitParts(node)
  }

  #visitParts(node: Node): void {
    switch (node.type) {
      case 'LocalStatement': {
        const references = node.init.map((value) => this.#referenceOf(value))
        this.#visitAll(node.init)
        for (const [index, { name }] of node.variables.entries()) this.#declare(name, references[index])
        break
      }
      case 'AssignmentStatement':
        this.#visitAll(node.init)
        for (const target of node.variables) this.#assign(target)
        break
      case 'FunctionDeclaration':
        if (node.isLocal && node.identifier?.type === 'Identifier') this.#declare(node.identifier.name)
        else if (node.identifier) this.#assign(node.identifier)
        this.#visitBlock(node.body, node.parameters)
        break
      case 'ForNumericStatement':
        this.#visitAll([node.start, node.end, node.step])
        this.#visitBlock(node.body, [node.variable])
        break
      case 'ForGenericStatement':
        this.#visitAll(node.iterators)
        this.#visitBlock(node.body, node.variables)
        break
      case 'IfClause':
      case 'ElseifClause': {
        const tested = this.#testedBy(node.condition)
        this.#tested.push(...tested)
        this.#visitChildren(node)
        this.#tested.length -= tested.length
        break
      }
      case 'RepeatStatement':
        this.#visitBlock([...node.body, node.condition])
        break
      case 'MemberExpression':
        this.visit(node.base)
        break
      case 'TableKeyString':
        this.visit(node.value)
        break
      case 'GotoStatement':
      case 'LabelStatement':
        break
      default:
        this.#visitChildren(node)
    }
  }

  #visitChildren(node: Node): void {
    const tried = this.#triedModule(node)
    if (tried !== undefined) this.#add({ module: tried, names: [] }, node, 'try')
    if (node.type === 'CallExpression') this.#addCall(node)
    for (const [name, child] of Object.entries(node)) {
      if (name === 'body') this.#visitBlock(child)
      else if (name !== 'globals') this.#visitAll([child].flat())
    }
  }

  #testedBy(condition: Expression): string[] {
    if (condition.type === 'LogicalExpression' && condition.operator === 'and')
      return [condition.left, condition.right].flatMap((part) => this.#testedBy(part))
    const reference = this.#referenceOf(condition)
    return reference ? [pathOf(reference)] : []
  }

  /** Adds a use for the literal arguments that Troop may reject. */
  #addCall(call: CallExpression): void {
    const callee = this.#referenceOf(call.base)
    const second = textOf(call.arguments[1])
    if (!callee || second === undefined) return
    const path = pathOf(callee)
    const use = { ...callee, line: call.loc?.start.line ?? 0, kind: 'read' } as const
    if (path === 'io.open') this.uses.push({ ...use, writesFile: /[wa+]/.test(second) })
    if (path === 'kong.worker_events.register') {
      const [, , ...events] = call.arguments
      const names = events.length > 0 ? events.flatMap((event) => textOf(event) ?? []) : [undefined]
      for (const name of names) this.uses.push({ ...use, event: { source: second, name } })
    }
    if (!/^ngx\.re\.\w+$/.test(path)) return
    const options = textOf(call.arguments[path.endsWith('sub') ? 3 : 2]) ?? ''
    this.uses.push({ ...use, regex: { pattern: second, options } })
  }

  #visitAll(nodes: readonly (Node | null | undefined)[]): void {
    for (const node of nodes) if (node?.type) this.visit(node)
  }

  #visitBlock(body: readonly Node[], variables: readonly Node[] = []): void {
    this.#scopes.push(new Map())
    for (const variable of variables) if (variable.type === 'Identifier') this.#declare(variable.name)
    this.#visitAll(body)
    this.#scopes.pop()
  }

  #declare(name: string, reference?: Reference): void {
    this.#scopes.at(-1)?.set(name, reference)
  }

  #assign(target: Expression): void {
    if (target.type === 'Identifier' && this.#scopeOf(target.name)?.set(target.name, undefined)) return
    const reference = this.#referenceOf(target)
    if (reference) this.#add(reference, target, 'write')
    else this.#visitParts(target)
  }

  #add(reference: Reference, node: Node, kind: Use['kind']): void {
    const isTested = this.#tested.includes(pathOf(reference))
    this.uses.push({ ...reference, line: node.loc?.start.line ?? 0, kind, ...(isTested && { isTested }) })
  }

  #scopeOf(name: string): Scope | undefined {
    return this.#scopes.findLast((scope) => scope.has(name))
  }

  #referenceOf(node: Node | undefined): Reference | undefined {
    switch (node?.type) {
      case 'Identifier': {
        const scope = this.#scopeOf(node.name)
        return scope ? scope.get(node.name) : { names: [node.name] }
      }
      case 'MemberExpression':
        return memberOf(this.#referenceOf(node.base), node.identifier.name)
      case 'IndexExpression':
        return memberOf(this.#referenceOf(node.base), textOf(node.index))
      case 'CallExpression':
        return this.#requiredModule(node.base, node.arguments[0])
      case 'StringCallExpression':
        return this.#requiredModule(node.base, node.argument)
      default:
        return undefined
    }
  }

  #requiredModule(callee: Node | undefined, argument: Node | undefined): Reference | undefined {
    const module = textOf(argument)
    return module !== undefined && this.#isGlobal(callee, 'require') ? { module, names: [] } : undefined
  }

  #triedModule(node: Node): string | undefined {
    if (node.type !== 'CallExpression' || !this.#isGlobal(node.base, 'pcall')) return undefined
    return this.#requiredModule(node.arguments[0], node.arguments[1])?.module
  }

  #isGlobal(node: Node | undefined, name: string): boolean {
    const reference = this.#referenceOf(node)
    return reference?.module === undefined && reference?.names.join('.') === name
  }
}

function pathOf({ module, names }: Reference): string {
  return [module ?? [], names].flat().join('.')
}

function memberOf(table: Reference | undefined, name: string | undefined): Reference | undefined {
  return table && name !== undefined ? { ...table, names: [...table.names, name] } : undefined
}

/** The value of a string whose only escape is the double backslash. Names and most patterns need no other. */
function textOf(node: Node | undefined): string | undefined {
  if (node?.type !== 'StringLiteral') return undefined
  const long = /^\[(=*)\[\n?(.*)\]\1\]$/s.exec(node.raw)?.[2]
  return long ?? /^["']((?:[^\\]|\\\\)*)["']$/.exec(node.raw)?.[1]?.replaceAll('\\\\', '\\')
}
