// A `Fault` is a validation issue, as data: the violated rule, and the values that its message needs.
// errors.ts has the messages.
import type { Json } from '../base/json.ts'

/** Each rule that a value can violate, with the values that its message mentions. */
export interface FaultValues {
  required: []
  'unknown-field': []
  type: [expected: string]
  equal: [value: Json]
  'not-equal': [value: Json]
  'one-of': [values: readonly Json[]]
  'not-one-of': [values: readonly Json[]]
  between: [least: number, most: number]
  'greater-than': [bound: number]
  'length-equal': [length: number]
  'length-min': [length: number]
  'length-max': [length: number]
  'starts-with': [start: string]
  pattern: [value: string]
  contains: [value: Json]
  'exclusive-sets': [sets: readonly (readonly string[])[]]
  timestamp: []
  uuid: []
  regex: [value: string]
  'missing-primary-key': []
  /** A field's deprecated name and its current name have different values. */
  alias: [alias: string, former: Json, field: string, present: Json]
  'unresolved-reference': [entity: string, field: string, value: Json]
  /** An issue from a plugin, which supplies its own message. */
  plugin: [text: string]
  // Rules over several fields.
  'at-least-one': [fields: readonly string[], isUpdate: boolean]
  'one-or-none': [fields: readonly string[]]
  'exactly-one': [fields: readonly string[]]
  'all-or-none': [fields: readonly string[]]
  distinct: [fields: readonly string[]]
  condition: [field: string]
  // Formats.
  name: [value: string]
  tag: [value: string]
  host: [value: string]
  hostname: [value: string]
  ipv4: [value: string]
  ipv6: [value: string]
  'ip-range': [value: string]
  'host-with-port': []
  'port-number': []
  'host-is-ip': []
  'sni-wildcards': []
  'sni-wildcard-place': []
  'host-wildcards': []
  'host-wildcard-place': []
  'empty-segments': []
  'path-characters': [path: string]
  'url-encoding': [value: string]
  'route-path-start': []
  'route-path-form': [normal: string]
  'route-regex': [regex: string, reason: string]
  'not-with-expression': [field: string]
  'priority-without-expression': []
  'route-expression': [reason: string]
  'header-name': [name: string]
  'cookie-name': [name: string]
  'host-header': []
  'upstream-name-ip': [name: string]
  'upstream-name-port': [name: string]
  'upstream-name': [name: string]
  target: [value: string]
  certificate: [reason: string]
  key: [reason: string]
  'several-certificates': []
  'certificate-expired': []
  'no-authority': []
  jwk: []
  'secret-reference': []
  'secret-mask': []
  'partial-reference': []
  'secret-placeholder': []
  pem: [kind: 'public' | 'private']
  // Rules of one entity.
  protocol: [name: Json]
  'protocols-refuse': [field: string, protocols: readonly string[]]
  matcher: [fields: readonly string[], protocols: readonly string[]]
  'passthrough-snis': []
  'protocols-without-snis': []
  'key-pair': []
  'pem-pair': []
  'jwk-kid': []
  'same-key-type': []
  'plugin-name': [name: Json]
  'vault-name': [name: Json]
  'sni-repeated': [name: string]
  'sni-taken': [name: string, certificate: string]
  'route-protocols': []
  'service-protocols': []
}

export type FaultRule = keyof FaultValues

export class Fault<Rule extends FaultRule = FaultRule> {
  readonly rule: Rule
  readonly values: FaultValues[Rule]

  constructor(rule: Rule, ...values: FaultValues[Rule]) {
    this.rule = rule
    this.values = values
  }
}

/** The issues of a value, in lists and records that mirror its structure. Null is a valid element. */
export type Faults = Fault | RecordFaults | readonly (Faults | null)[]

export class RecordFaults {
  /** A Map, since clients choose the names of unknown fields. */
  readonly fields = new Map<string, Faults>()
  /** The issues of the record itself, as opposed to one of its fields. */
  readonly whole: Fault[] = []

  static of(issues: Readonly<Record<string, Faults>>): RecordFaults {
    const result = new RecordFaults()
    for (const [name, issue] of Object.entries(issues)) result.fields.set(name, issue)
    return result
  }

  get isEmpty(): boolean {
    return this.fields.size === 0 && this.whole.length === 0
  }

  /** @param path  field names joined by dots: `config.redis.host` */
  at(path: string): Faults | undefined {
    if (this.fields.size === 0) return undefined
    const [name, rest] = splitPath(path)
    const found = this.fields.get(name)
    if (rest === undefined) return found
    return found instanceof RecordFaults ? found.at(rest) : found
  }

  set(path: string, issue: Faults): void {
    const [name, rest] = splitPath(path)
    if (rest === undefined) {
      this.fields.set(name, issue)
      return
    }
    const found = this.fields.get(name)
    const inner = found instanceof RecordFaults ? found : new RecordFaults()
    inner.set(rest, issue)
    this.fields.set(name, inner)
  }
}

function splitPath(path: string): [name: string, rest: string | undefined] {
  const dot = path.indexOf('.')
  return dot < 0 ? [path, undefined] : [path.slice(0, dot), path.slice(dot + 1)]
}
