// The names of query parameters that carry credentials, and the masking of their values.

import { decodeParameter } from '../../base/http/query.ts'
import { isObject } from '../../base/json.ts'
import type { Projection } from '../../catalog/catalog.ts'
import type { PluginRow, Unchecked } from '../../model/entity-rows.ts'
import { gatewayTables } from '../../model/stored.ts'

type Projections = Readonly<Record<string, Projection>>

/** As in the records of the logging plugins. */
export const redacted = 'REDACTED'

const defaultNames = [
  'apikey',
  'x-api-key',
  'key',
  'token',
  'jwt',
  'auth',
  'authorization',
  'auth_token',
  'api_token',
  'secret',
  'api_secret',
  'password',
  'passwd',
  'pwd',
  'private_token',
  'sig',
  'signature',
  // OAuth 2.0 and OpenID Connect.
  'access_token',
  'refresh_token',
  'id_token',
  'id_token_hint',
  'code',
  'code_verifier',
  'client_secret',
  'client_assertion',
  'assertion',
  'provision_key',
  // Signed URLs of object stores.
  'x-amz-signature',
  'x-amz-security-token',
  'x-goog-signature',
]

/**
 * The config fields in which key-auth and jwt list their parameter names. They are read from the
 * configuration of any plugin.
 */
const namingFields = ['key_names', 'uri_param_names']

/** Names are never removed: clients keep sending a key after its plugin has changed. */
export class SecretParameters {
  readonly #names = new Set(defaultNames.map(normalizeName))

  addFrom(config: unknown): void {
    if (!isObject(config)) return
    for (const field of namingFields) {
      const names = config[field]
      if (Array.isArray(names)) for (const name of names) this.#names.add(normalizeName(String(name)))
    }
  }

  /**
   * Wraps a catalog's projections (its in-memory indexes), so that the parameter names of each plugin row are
   * collected as it loads.
   */
  follow(projections: Projections): Projections {
    const { name } = gatewayTables.plugins
    return { ...projections, [name]: this.#withNameCollection(projections[name] as Projection) }
  }

  #withNameCollection(plugins: Projection): Projection {
    return {
      rebuild: () => {
        const builder = plugins.rebuild()
        return {
          add: (row: Unchecked<PluginRow>) => {
            this.addFrom(row.config)
            return builder.add(row)
          },
          commit: () => builder.commit(),
        }
      },
      patch: (old, next: Unchecked<PluginRow> | null) => {
        this.addFrom(next?.config)
        plugins.patch(old, next)
      },
    }
  }

  /**
   * @param url    a request target or an absolute URL; its user info is masked, too
   * @param isAll  true to mask the values of all parameters
   */
  mask(url: string, isAll = false): string {
    const text = url.includes('@') ? url.replace(/^([a-z]+:\/\/)[^/?#]*@/i, `$1${redacted}@`) : url
    let masked = ''
    let copied = 0
    for (let at = text.indexOf('='); at >= 0; at = text.indexOf('=', Math.max(at + 1, copied))) {
      const name = nameBefore(text, at)
      if (name === undefined || !(isAll || this.#isSecret(name))) continue
      masked += text.slice(copied, at + 1) + redacted
      const end = text.indexOf('&', at)
      copied = end < 0 ? text.length : end
    }
    return masked + text.slice(copied)
  }

  #isSecret(name: string): boolean {
    const isPlain = /^[a-z\d]*$/.test(name)
    return this.#names.has(isPlain ? name : normalizeName(/[%+]/.test(name) ? decodeParameter(name) : name))
  }
}

/**
 * Returns the name of the parameter with the `=` at `end`. It also finds the parameters of a fragment, and of
 * a URL that is the value of another parameter.
 */
function nameBefore(text: string, end: number): string | undefined {
  for (let at = end - 1; at >= 0 && text[at] !== '='; at--) {
    const char = text[at]
    if (char === '?' || char === '&' || char === ';' || char === '#') return text.slice(at + 1, end)
  }
  return undefined
}

/** A client that misspells the name, as `API-Key` or `api_key[]`, has still sent its key. */
function normalizeName(name: string): string {
  return name.toLowerCase().replace(/[-_. [\]]/g, '')
}
