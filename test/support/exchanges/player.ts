// Runs the steps of a data file against a node, and returns the responses in the form that the files have.
import { createHmac } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import {
  isObject,
  type Json,
  type JsonObject,
  mapStrings,
  memberAt,
  tryParseJson,
} from '../../../src/base/json.ts'
import type { NodeProcess } from '../node/node-process.ts'
import { inTime, retryUntil, until } from '../wait.ts'
import { type HeaderValues, type Message, sendHttp1, sendHttp2, sendRaw } from './client.ts'
import { type ExpectedResponse, requestOf, type Step, type Transport } from './exchange-file.ts'
import type { MockServers } from './mock-servers.ts'
import { Placeholders } from './placeholders.ts'
import { pick, sortKeys, views } from './views.ts'

/** Headers that depend on the time, or on how the body was split or normalized. */
const framingHeader =
  /^(date|keep-alive|transfer-encoding): |^content-length: [^0]|^connection: (close|keep-alive)$/i
const adminHeader = /^(content-type|allow|location|retry-after|access-control-allow-.*):/
/** Every proxied response has these. */
const gatewayHeader = /^(server|via|x-kong-(request-id|\w+-latency)):/

const hourMs = 3_600_000
/** Longer than the steps of one file take on a busy machine. */
const fileMsMax = 40_000

export class Player {
  readonly #servers: MockServers
  readonly #ports: Readonly<Record<'adminPort' | 'proxyPort' | 'tlsPort', number>>
  readonly #placeholders: Placeholders
  readonly #hidesGatewayHeaders: boolean

  constructor(node: NodeProcess, servers: MockServers, options: { readonly hidesGatewayHeaders: boolean }) {
    const portOf = (origin: string) => Number(new URL(origin).port)
    this.#servers = servers
    this.#ports = {
      adminPort: portOf(node.gatewayAdmin),
      proxyPort: portOf(node.proxy),
      tlsPort: node.tlsPort,
    }
    this.#placeholders = new Placeholders({ ...servers.ports, ...this.#ports }, node.dir)
    this.#hidesGatewayHeaders = options.hidesGatewayHeaders
  }

  /** @throws {Error} if a write without a name fails, since later steps depend on it */
  async play(step: Step): Promise<ExpectedResponse> {
    if (step.withinOneHour) await until(() => hourMs - (Date.now() % hourMs) > fileMsMax)
    const requestsBefore = this.#servers.requests
    const [transport, line] = requestOf(step)
    const message = await this.#run(step, transport, line)
    if (transport === 'admin' && !step.name && Number(message.status) >= 400)
      throw new Error(`the setup step ${line} failed with ${message.status}: ${message.body}`)
    this.#save(step, message)
    if (step.temporary && message.status === 201)
      await this.play({ admin: `DELETE ${line.split(' ')[1]}/${JSON.parse(message.body).id}` })
    const unread = transport === 'received' && !step.more ? this.#servers.messagesOf(line).length : 0
    const headers = this.#shownHeaders(message.headers, transport)
    const body = shownBody(step, transport, message)
    const response = {
      status: message.status,
      headers: Object.keys(headers).length > 0 ? headers : undefined,
      body: body === '' ? undefined : body,
      trailers: message.trailers,
      tries: step.countTries ? this.#servers.requests - requestsBefore : undefined,
      unread: unread || undefined,
    }
    const request = JSON.stringify({ ...step, response: undefined })
    return this.#placeholders.normalize(JSON.parse(JSON.stringify(response)), request) as ExpectedResponse
  }

  #run(step: Step, transport: Transport, line: string): Promise<Message> {
    if (transport === 'received') return this.#receive(step, line)
    const claim = `the response to "${step.name ?? line}"`
    const send = () => inTime(this.#send(step, transport, line), claim)
    if (step.repeat) return this.#countTargets(step.repeat, send)
    if (!step.until) return send()
    const pattern = new RegExp(step.until)
    return retryUntil(send, ({ status, body }) => pattern.test(`${status} ${body}`), {
      claim: `${pattern} in ${claim}`,
    })
  }

  #send(step: Step, transport: Transport, line: string): Promise<Message> {
    const expand = (text: string) => this.#placeholders.expand(text)
    const { adminPort, proxyPort, tlsPort } = this.#ports
    if (transport === 'raw') return sendRaw(proxyPort, expand(line))
    this.#sign(step)
    const [method = '', path = ''] = expand(line).split(' ')
    const type = step.json === undefined ? {} : { 'content-type': 'application/json' }
    const headers = { ...type, ...(mapStrings(step.headers ?? {}, expand) as HeaderValues) }
    const body =
      step.json === undefined
        ? step.body && expand(step.body)
        : this.#placeholders.expandJson(withKongsDefaults(step.json))
    const request = { method, path, headers, body }
    if (transport === 'admin') return sendHttp1(adminPort, request)
    if (transport === 'http2') return sendHttp2(tlsPort, request)
    return transport === 'https' ? sendHttp1(tlsPort, request, true) : sendHttp1(proxyPort, request)
  }

  /** Sets the placeholders that depend on the current time. */
  #sign({ hmac, jwt }: Step): void {
    const placeholders = this.#placeholders
    const seconds = Math.floor(Date.now() / 1000)
    placeholders.set('date', new Date().toUTCString())
    placeholders.set('time', seconds)
    placeholders.set('in 50 seconds', seconds + 50)
    if (hmac) {
      const text = placeholders.expand(hmac.text)
      placeholders.set('signature', createHmac(hmac.algorithm, hmac.secret).update(text).digest('base64'))
    }
    if (!jwt) return
    const encode = (part: Json) => Buffer.from(placeholders.expandJson(part)).toString('base64url')
    const signed = `${encode(jwt.header)}.${encode(jwt.claims)}`
    const algorithm = String(jwt.header.alg).replace('HS', 'sha')
    const signature = createHmac(algorithm, Buffer.from(jwt.secret, 'latin1')).update(signed)
    placeholders.set('jwt', `${signed}.${signature.digest('base64url')}`)
  }

  /** Returns the number of responses from each upstream, or with each error status. */
  async #countTargets(requests: number, send: () => Promise<Message>): Promise<Message> {
    const counts: Record<string, number> = {}
    for (let i = 0; i < requests; i++) {
      this.#placeholders.set('i', i)
      const { status, body } = await send()
      const port = Object(tryParseJson(body)).upstream
      const [name] = Object.entries(this.#servers.ports).find(([, one]) => one === port) ?? []
      const key = name ? `<${name}>` : String(status)
      counts[key] = (counts[key] ?? 0) + 1
    }
    return { headers: {}, body: JSON.stringify(sortKeys(counts)) }
  }

  async #receive({ name, lines }: Step, receiver: string): Promise<Message> {
    const claim = `a message for "${name}" at ${receiver}`
    if (receiver.startsWith('<tmp>')) {
      const path = this.#placeholders.expand(receiver)
      const read = () => (existsSync(path) ? readFileSync(path, 'utf8') : '')
      return { headers: {}, body: await retryUntil(read, Boolean, { claim }) }
    }
    const messages = this.#servers.messagesOf(receiver)
    const readLines = () => messages.flatMap(({ body }) => body.split('\n')).filter(isRequestMetric)
    await retryUntil(readLines, ({ length }) => length >= (lines ?? 1), { claim })
    if (!lines) return messages.shift() as Message
    const body = readLines().join('\n')
    messages.length = 0
    return { headers: {}, body }
  }

  #save({ save }: Step, { headers, body }: Message): void {
    if (!save) return
    const json = Object(tryParseJson(body))
    const cookies = [headers['set-cookie'] ?? []].flat().map((cookie) => cookie.split(';')[0])
    const sources = {
      headers,
      body: json,
      redirect: Object.fromEntries(URL.parse(json.redirect_uri)?.searchParams ?? []),
      cookies: cookies.join('; '),
      damagedCookies: cookies.join('; ').replace(/.(?=..$)/, (last) => (last === 'A' ? 'B' : 'A')),
    }
    for (const [name, path] of Object.entries(save))
      this.#placeholders.set(name, String(memberAt(sources, path.split('.'))))
  }

  #shownHeaders(headers: HeaderValues, transport: Transport): JsonObject {
    const isShown = (field: string) => {
      if (transport === 'admin') return adminHeader.test(field)
      if (framingHeader.test(field)) return false
      return transport === 'received' || !(this.#hidesGatewayHeaders && gatewayHeader.test(field))
    }
    const shown = Object.entries(headers).filter(([name, value]) => isShown(`${name}: ${value}`))
    return sortKeys(Object.fromEntries(shown)) as JsonObject
  }
}

function shownBody(step: Step, transport: Transport, { status = 200, body: text }: Message): Json {
  const json = tryParseJson(text)
  const view = step.view === undefined ? undefined : views[step.view]
  if (step.view !== undefined && !view) throw new Error(`there is no view "${step.view}"`)
  if (view && status < 300) return sortKeys(view(json ?? text, text, step))
  if (json === undefined) return text
  if (step.only && status < 300) return sortKeys(pick(json, step.only))
  if (transport === 'admin') return sortKeys(json)
  // A proxied body is compared byte for byte, so it becomes a mapping only if that loses nothing.
  return isObject(json) && JSON.stringify(json) === text ? json : text
}

/** statsd also reports the size of shared dictionaries, on a timer. */
function isRequestMetric(line: string): boolean {
  return line !== '' && !line.includes('shdict')
}

const hidingPlugins: readonly unknown[] = ['key-auth', 'basic-auth', 'hmac-auth', 'ldap-auth', 'oauth2']

/** Spells out Kong 3.9's `hide_credentials`, as its dumps do, so that the responses stay comparable. */
function withKongsDefaults(json: Json): Json {
  if (!isObject(json) || !hidingPlugins.includes(json.name)) return json
  return { ...json, config: { hide_credentials: false, ...(json.config as JsonObject) } }
}
