// Edits of named values: headers, parameters or JSON members. The order is remove, rename, replace, add,
// append.
import { connectionHeadersAnd } from '../../../base/http/connection-headers.ts'
import type { JsonObject } from '../../../base/json.ts'
import type { PluginHeaders } from '../../api/request.ts'
import { addLine, isFieldName, isFieldValue, type Message } from '../header-field.ts'

export interface Editable<Value = string> {
  has(name: string): boolean
  /** Replaces all values of that name, or adds one. */
  set(name: string, value: Value): void
  append(name: string, value: Value): void
  remove(name: string): void
  /** Replaces values that already have the new name. */
  rename(name: string, to: string): void
  /** Called for a name that `add` leaves alone if it exists. */
  willKeep?(name: string): void
}

export interface Edits<Value = string> {
  readonly remove: readonly string[]
  readonly rename: readonly Pair[]
  readonly replace: readonly Pair<Value>[]
  readonly add: readonly Pair<Value>[]
  readonly append: readonly Pair<Value>[]
}

export type Pair<Value = string> = readonly [name: string, value: Value]

export function edit<Value>(
  values: Editable<Value>,
  { remove, rename, replace, add, append }: Edits<Value>,
): void {
  for (const name of remove) values.remove(name)
  for (const [name, to] of rename) if (values.has(name)) values.rename(name, to)
  for (const [name, value] of replace) if (values.has(name)) values.set(name, value)
  for (const [name, value] of add) {
    values.willKeep?.(name)
    if (!values.has(name)) values.set(name, value)
  }
  for (const [name, value] of append) values.append(name, value)
}

export function isEmpty({ remove, rename, replace, add, append }: Edits<unknown>): boolean {
  return [remove, rename, replace, add, append].every((list) => list.length === 0)
}

/** True if the receiver must not get some value as it was sent. */
export function hidesValues({ remove, rename, replace }: Edits<unknown>): boolean {
  return remove.length + rename.length + replace.length > 0
}

/** @param kind  e.g. `headers` */
export function editsOf(config: JsonObject, kind: string): Edits {
  const list = (action: string) => {
    const table = config[action] as JsonObject | undefined | null
    return (table?.[kind] ?? []) as readonly string[]
  }
  return {
    remove: list('remove'),
    rename: list('rename').map(pairOf),
    replace: list('replace').map(pairOf),
    add: list('add').map(pairOf),
    append: list('append').map(pairOf),
  }
}

/**
 * Returns the edits of headers for a route. An entry in `remove` may have the form `name:value`; its value is
 * ignored.
 */
export function headerEditsOf(config: JsonObject): Edits {
  const edits = editsOf(config, 'headers')
  const effective = (pairs: readonly Pair[]) => pairs.filter(([name]) => !isIgnored(name))
  return {
    remove: edits.remove.map((text) => pairOf(text)[0]),
    rename: edits.rename.filter(([, to]) => !isIgnored(to)),
    replace: effective(edits.replace),
    add: effective(edits.add),
    append: effective(edits.append),
  }
}

/**
 * Configuration files set these headers for WebSockets, as nginx would require. The gateway sets them itself,
 * so such edits are ignored.
 */
export function isIgnored(header: string): boolean {
  return /^(?:connection|upgrade)$/i.test(header)
}

export function mapValues<From, To>(edits: Edits<From>, change: (value: From) => To): Edits<To> {
  const mapped = (pairs: readonly Pair<From>[]) =>
    pairs.map(([name, value]): Pair<To> => [name, change(value)])
  const { remove, rename, replace, add, append } = edits
  return { remove, rename, replace: mapped(replace), add: mapped(add), append: mapped(append) }
}

/** The value starts after the first colon. */
export function pairOf(text: string): Pair {
  const colon = text.indexOf(':')
  return colon < 0 ? [text, ''] : [text.slice(0, colon), text.slice(colon + 1)]
}

export function editableHeaders(headers: PluginHeaders, message: Message): Editable {
  return {
    has: (name) => headers.has(name),
    set: (name, value) => headers.set(name, value),
    append: (name, value) => addLine(headers, message, name, value),
    remove: (name) => headers.remove(name),
    rename(name, to) {
      const values = headers.all(name)
      headers.remove(name)
      headers.remove(to)
      for (const value of values) addLine(headers, message, to, value)
    },
  }
}

/** @param text  `name:value` */
export function validateHeader(text: string): string | undefined {
  const [name, value] = pairOf(text)
  if (!isFieldName(name) || !isFieldValue(value)) return `'${text}' is not a valid header`
  // Released versions accept an edit of Keep-Alive, which does not affect framing.
  return framing.test(name) && name.toLowerCase() !== 'keep-alive'
    ? `${name} is set by the gateway`
    : undefined
}

/** Wrong values would allow request smuggling. */
const framing = connectionHeadersAnd('content-length', 'te', 'trailer')
