import { connectionHeadersAnd } from '../../../base/http/connection-headers.ts'
import type { PluginRequest } from '../../api/request.ts'
import { hasOneValue } from '../../kit/header-field.ts'
import { addField, type Fields, isFraming, putHeader } from './fields.ts'

/**
 * The client's fields that Kong's plugins see, although they do not go upstream. Forged identities such as
 * `X-Consumer-ID` are not among them.
 */
const withheld = connectionHeadersAnd(
  'expect',
  'proxy-authorization',
  'forwarded',
  'x-real-ip',
  'x-forwarded-.*',
)

/** Among the withheld fields, these describe the client, such as `X-Forwarded-For`, and can be spoofed. */
const forwardingHeader = /^(?:forwarded$|x-)/i

type Field = readonly [name: string, values: readonly string[]]

/** The request's fields with the changes of earlier plugins. */
export class RequestFields implements Fields {
  readonly #request: PluginRequest
  #host: string | undefined
  #cleared: Set<string> | undefined

  constructor(request: PluginRequest) {
    this.#request = request
  }

  /** The `Host` that Lua has set. */
  get ownHost(): string | undefined {
    return this.#host
  }

  names(): string[] {
    const { headers, incoming } = this.#request
    const names = new Set([...Object.keys(incoming.headers.toObject()), ...Object.keys(headers.toObject())])
    return [...names].filter((name) => this.all(name).length > 0)
  }

  all(name: string): string[] {
    const { headers, incoming } = this.#request
    if (isHost(name)) return this.#host === undefined ? incoming.headers.all(name) : [this.#host]
    const values = headers.all(name)
    if (values.length > 0 || !withheld.test(name) || this.#cleared?.has(name.toLowerCase())) return values
    return incoming.headers.all(name)
  }

  put(name: string, values: readonly string[]): void {
    if (isHost(name)) this.#setHost(values.at(-1))
    else if (!isFraming(name))
      putHeader(this.#request.headers, name, hasOneValue('request', name) ? values.slice(-1) : values)
    if (values.length === 0) this.#cleared = (this.#cleared ?? new Set<string>()).add(name.toLowerCase())
  }

  /** Adds values. An untrusted client's forwarding header stays withheld. */
  add(name: string, values: readonly string[]): void {
    if (this.#isWithheldForwarding(name)) this.put(name, values)
    else addField(this, name, values)
  }

  /**
   * If the fields were copied from the request, as with `get_headers`, an untrusted client's forwarding
   * header among them stays withheld, and a name with `_` still counts as the client's.
   */
  putAll(fields: readonly Field[]): void {
    const repeated = fields.filter(([name, values]) => name === name.toLowerCase() && this.#has(name, values))
    const forwarding = repeated.filter(([name]) => this.#isWithheldForwarding(name))
    const clientFields = new Set([...forwarding, ...repeated.filter(([name]) => name.includes('_'))])
    const isCopy = repeated.length > clientFields.size
    for (const field of fields) if (!isCopy || !clientFields.has(field)) this.put(...field)
  }

  #has(name: string, values: readonly string[]): boolean {
    return values.length > 0 && values.join() === this.all(name).join()
  }

  #isWithheldForwarding(name: string): boolean {
    return forwardingHeader.test(name) && withheld.test(name) && !this.#request.headers.has(name)
  }

  #setHost(host: string | undefined): void {
    if (host === undefined) return
    this.#host = host
    this.#request.host = host
    // The route is still to be chosen, by this field.
    if (!this.#request.route) this.#request.headers.set('Host', host)
  }
}

function isHost(name: string): boolean {
  return name.length === 4 && name.toLowerCase() === 'host'
}
