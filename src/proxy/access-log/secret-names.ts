// The one list of the headers and parameters that carry credentials, and the masking of their values. Log
// records, the access log, spans, request records and explanations all use it.

import { decodeParameter } from '../../base/http/query.ts'
import { isObject, type JsonObject, stringsIn } from '../../base/json.ts'
import { redacted } from '../../base/secret-text.ts'
import type { Projection } from '../../catalog/catalog.ts'
import type { PluginRow, Unchecked } from '../../model/entity-rows.ts'
import { gatewayTables } from '../../model/stored.ts'
import { type ShippedPlugin, traitsKey } from '../../plugins/api/shipped.ts'

type Projections = Readonly<Record<string, Projection>>

export interface ConfiguredPlugin {
  readonly plugin: ShippedPlugin
  readonly config: JsonObject
}

/** These patterns match names from `normalizeName`. `key` is no ending, because of `Idempotency-Key`. */
const secretWords =
  /^x?(?:key|authentication|pwd|pass|credentials|session|sig|(?:device)?code|codeverifier|samlresponse|amznoidcdata)$/
const secretEndings =
  /(?:token|tokenhint|jwt|secret|pass(?:wd|word|phrase)|auth(?:orization)?(?:code)?|assertion|signature|sess(?:ion)?id|(?:api|app|application|admin|auth|access|client|master|secret|session|private|provision|subscription|functions)key)(?:bin|confirm(?:ation)?|v?\d+)?$/

/** Standard headers that forward-auth passes on, or that request-transformer sets, beside credentials. */
const neverSecret =
  /^(?:accept(?:charset|encoding|language)?|content(?:type|length|encoding)|cachecontrol|cookie|host|origin|referer|useragent|xrequestedwith|xrealip|xrequestid|xforwarded(?:for|host|port|proto|prefix))$/

const urlHeaders = /(?:referer|location|link|refresh|ur[il]|path)$/

/** Browsers cannot set headers on a WebSocket, so pages send their token as a subprotocol. */
const holdsToken = /bearer|token|auth|key|[^\s,]{32}/i

/** The fields in which key-auth and jwt list their parameters. Custom plugins often copy them. */
const namingFields = ['key_names', 'uri_param_names']

/** Clients choose the names, so their cache is bounded. */
const cachedNamesMax = 1000
const headerCharsMax = 64
/** V8 keeps the whole request head in memory for a longer slice of it. */
const parameterCharsMax = 12

type Kind = 'plain' | 'secret' | 'url' | 'cookie' | 'set-cookie' | 'protocols'

/** Names are never removed: clients keep sending a key after its plugin has changed. */
export class SecretNames {
  readonly #plugins: readonly ShippedPlugin[]
  readonly #names = new Set<string>()
  readonly #kinds = new Map<string, Kind>()
  /** The list for the requests of a plugin configuration. */
  #byConfig = new WeakMap<JsonObject, SecretNames>()

  /** @param plugins  the plugins whose rows `follow` gets */
  constructor(plugins: readonly ShippedPlugin[] = []) {
    this.#plugins = plugins
  }

  /**
   * Wraps a catalog's projections (its in-memory indexes), so that the names of each plugin row are collected
   * as it loads. A client can send its key to another route, or to none.
   */
  follow(projections: Projections): Projections {
    const { name } = gatewayTables.plugins
    const plugins = projections[name] as Projection
    const collect = (row: Unchecked<PluginRow> | null) => {
      const plugin = this.#plugins.find(({ name }) => name === row?.name)
      if (isObject(row?.config)) this.#add(credentialNamesOf(plugin, row.config))
    }
    const collecting: Projection = {
      rebuild() {
        const builder = plugins.rebuild()
        return {
          add(row: Unchecked<PluginRow>) {
            collect(row)
            return builder.add(row)
          },
          commit: () => builder.commit(),
        }
      },
      patch(old, next: Unchecked<PluginRow> | null) {
        collect(next)
        plugins.patch(old, next)
      },
    }
    return { ...projections, [name]: collecting }
  }

  /** Returns the list for a request, which includes the names under which its plugins send secrets. */
  forPlugins(plugins: readonly ConfiguredPlugin[]): SecretNames {
    let names: SecretNames = this
    for (const one of plugins) names = names.#byConfig.get(one.config) ?? this.#extend(names, one)
    return names
  }

  has(name: string): boolean {
    const normalized = normalizeName(name)
    return this.#names.has(normalized) || secretWords.test(normalized) || secretEndings.test(normalized)
  }

  /** Cookies keep their names and attributes. */
  maskHeader(lowerName: string, value: string): string {
    const kind = this.#kinds.get(lowerName) ?? this.#classify(lowerName, headerCharsMax)
    if (kind === 'plain') return value
    if (kind === 'secret') return redacted
    if (kind === 'protocols') return holdsToken.test(value) ? redacted : value
    if (lowerName === 'link') return value.replace(/[^<>]+/g, (part) => this.maskUrl(part))
    if (kind === 'url') return this.maskUrl(value)
    return maskCookies(value, kind === 'cookie')
  }

  /**
   * @param url    a request target, a path or an absolute URL; its user info is masked, too
   * @param isAll  true to mask the values of all parameters
   */
  maskUrl(url: string, isAll = false): string {
    if (!/[=@%]/.test(url)) return url
    const text = /@|%40/.test(url)
      ? url.replace(login, `$1${redacted}`).replace(encodedLogin, `$1${redacted}`)
      : url
    let masked = ''
    let copied = 0
    let pathEnd: number | undefined
    for (let at = text.indexOf('='); at >= 0; at = text.indexOf('=', Math.max(at + 1, copied))) {
      const start = nameStart(text, at)
      if (start === undefined || !(isAll || this.#isSecretParameter(text.slice(start, at)))) continue
      masked += text.slice(copied, at + 1) + redacted
      // A path parameter, such as `;jsessionid=…`, ends with its segment.
      if (text[start - 1] === ';') pathEnd ??= text.search(/[?&#]|$/)
      copied = at < (pathEnd ?? 0) ? at + text.slice(at).search(/[/?]|$/) : endOf(text, '&', at)
    }
    masked = copied === 0 ? text : masked + text.slice(copied)
    return text.includes('%') ? this.#maskEncoded(masked) : masked
  }

  /** Masks the parameters of a percent-encoded URL within a URL, as in `?next=%2F%3Fapikey%3D…`. */
  #maskEncoded(text: string): string {
    let masked = ''
    let copied = 0
    for (const found of text.matchAll(encodedName)) {
      const [{ length }, percent, name = ''] = found
      if (found.index < copied || !this.has(decodeParameter(name.replace(/%(?:25)+/g, '%')))) continue
      const at = found.index + length
      masked += text.slice(copied, at) + redacted
      copied = at + text.slice(at).search(new RegExp(`&|${percent}26|$`))
    }
    return masked + text.slice(copied)
  }

  #isSecretParameter(name: string): boolean {
    return (this.#kinds.get(name) ?? this.#classify(name, parameterCharsMax)) === 'secret'
  }

  #classify(name: string, cachedCharsMax: number): Kind {
    let kind: Kind = urlHeaders.test(name) ? 'url' : 'plain'
    if (name === 'sec-websocket-protocol') kind = 'protocols'
    else if (this.has(decodeParameter(name))) kind = 'secret'
    else if (/(?:^|-)cookie$/.test(name)) kind = name.endsWith('set-cookie') ? 'set-cookie' : 'cookie'
    if (this.#kinds.size >= cachedNamesMax) this.#kinds.clear()
    if (name.length <= cachedCharsMax) this.#kinds.set(name, kind)
    return kind
  }

  /** Rows of Kong 0.8's plugins are not followed, so their credential names are collected here. */
  #extend(names: SecretNames, { plugin, config }: ConfiguredPlugin): SecretNames {
    const read = credentialNamesOf(plugin, config)
    this.#add(read)
    names.#add(read)
    const sent = plugin[traitsKey]?.sentSecretNames?.(config, (name) => names.has(name)) ?? []
    let extended = names
    if (!sent.every((name) => names.has(name))) {
      extended = new SecretNames()
      extended.#add([...names.#names, ...sent])
    }
    names.#byConfig.set(config, extended)
    return extended
  }

  #add(names: readonly string[]): void {
    for (const name of names.map(normalizeName)) {
      if (this.#names.has(name) || neverSecret.test(name)) continue
      this.#names.add(name)
      this.#kinds.clear()
      this.#byConfig = new WeakMap()
    }
  }
}

/** A stored configuration can lack fields, or have values of any type. */
function credentialNamesOf(plugin: ShippedPlugin | undefined, config: JsonObject): string[] {
  const declared = plugin?.[traitsKey]?.credentialNames?.(config) ?? []
  return stringsIn([declared, namingFields.map((field) => config[field] ?? [])])
}

const login = /((?:^|=)[\w+%]+:\/\/)[^/?#]*(?=@)/g
const encodedLogin = /(%3A%2F%2F)(?:(?!%2F|%3F)[^&/?#])*(?=%40)/gi

/** Matches an encoded `?name=`, also after `&`, `;` or `#`. Each deeper level has `%25` for `%`. */
const encodedName =
  /(%(?:25){0,3})(?:3[BF]|2[36])((?:[\w.-]|\1(?:25)?(?!3[BDF]|2[356])[\da-f]{2}){1,128})\1(?:3D)/gi

/**
 * Returns where the name of the parameter with the `=` at `end` starts. It also finds the parameters of a
 * path, of a fragment, and of a URL that is the value of another parameter.
 */
function nameStart(text: string, end: number): number | undefined {
  for (let at = end - 1; at >= 0 && text[at] !== '='; at--) {
    const char = text[at]
    if (char === '?' || char === '&' || char === ';' || char === '#') return at + 1
  }
  return undefined
}

/** @param isList  false for `Set-Cookie`, in which attributes follow the only cookie */
function maskCookies(text: string, isList: boolean): string {
  let masked = ''
  for (let start = 0; start < text.length; ) {
    const end = endOf(text, ';', start)
    const cookie = text.slice(start, end)
    const valueAt = cookie.indexOf('=') + 1
    masked += valueAt === cookie.length ? cookie : cookie.slice(0, valueAt) + redacted
    if (!isList || end === text.length) return masked + text.slice(end)
    masked += ';'
    start = end + 1
  }
  return masked
}

function endOf(text: string, separator: string, from: number): number {
  const at = text.indexOf(separator, from)
  return at < 0 ? text.length : at
}

/** A client that misspells the name, as `API-Key` or `api_key[]`, has still sent its key. */
function normalizeName(name: string): string {
  return /^[a-z\d]*$/.test(name) ? name : name.toLowerCase().replace(/[-_. [\]]/g, '')
}
