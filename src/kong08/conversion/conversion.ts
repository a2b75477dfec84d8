// Converts the configuration of Kong 0.8 to services and routes, with their plugins, consumers and
// credentials. An API is not converted if one of its plugins only works for APIs, since its route would serve
// requests that the plugin rejects.

import { isDeepStrictEqual } from 'node:util'
import type { Json, JsonObject, Row } from '../../base/json.ts'
import { rejectIfSealed } from '../../base/sealed-row.ts'
import type { Store } from '../../datastore/rows/store.ts'
import { messageParts } from '../../model/errors.ts'
import type { GatewayModel } from '../../model/model.ts'
import type { Entity } from '../../model/schema.ts'
import { findUnusableCredential } from '../../model/secrets/unusable-secrets.ts'
import { configuredKinds } from '../../model/stored.ts'
import { isForRoutes } from '../../model/tables/define.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'
import { pemOf } from '../../plugins/kit/auth/public-key.ts'
import type { ReportedError } from '../../reports/configuration-change.ts'
import { coreEntities } from '../entities/entities.ts'
import { ApiRoutes, serviceFields, type Timeouts } from './api-routes.ts'
import { type Note, Notes } from './notes.ts'
import { noteOverlaps, overlappingTables } from './overlaps.ts'
import { convertConfig } from './plugin-configs.ts'

export interface ConversionOptions {
  readonly store: Pick<Store, 'scan'>
  readonly model: GatewayModel
  /** The plugins for Kong 0.8 APIs. */
  readonly plugins: readonly Plugin[]
  readonly timeouts: Timeouts
}

export interface ConvertedApis {
  /** By entity. Fields with their default may be absent. */
  readonly rows: ReadonlyMap<string, readonly Row[]>
  readonly notes: readonly ReportedError[]
}

type Stored = ReadonlyMap<string, readonly Row[]>

export async function convertApis(options: ConversionOptions): Promise<ConvertedApis> {
  const conversion = new ApiConversion(options, await readTables(options))
  await conversion.run()
  return { rows: conversion.rows, notes: conversion.notes.toJSON() }
}

/** The credential tables have the same names in both models. */
async function readTables({ store, model, plugins }: ConversionOptions): Promise<Stored> {
  const credentials = plugins
    .flatMap(({ entities }) => entities)
    .filter((table) => !isForRoutes(table) && configuredKinds(model.entities).includes(table.name))
  const entities = [...coreEntities, ...credentials, ...overlappingTables].map((entity) => ({
    ...entity,
    whole: true as const,
  }))
  const stored = new Map<string, Row[]>(entities.map(({ name }) => [name, []]))
  await store.scan(entities, ({ name }, rows) => stored.get(name)?.push(...rows))
  for (const [table, rows] of stored) for (const row of rows) rejectIfSealed(table, row)
  for (const rows of stored.values()) rows.sort((a, b) => (String(a.id) < String(b.id) ? -1 : 1))
  return stored
}

/** Galileo and Runscope have shut down. */
const retired = ['galileo', 'runscope']

class ApiConversion {
  readonly rows = new Map<string, Row[]>()
  readonly notes = new Notes()
  readonly #options: ConversionOptions
  readonly #stored: Stored
  readonly #routes: ApiRoutes
  /** The plugin rows by API id. The key null has those for all APIs. */
  readonly #plugins: ReadonlyMap<Json, readonly Row[]>
  readonly #configs = new Map<Row, Promise<JsonObject | string>>()

  constructor(options: ConversionOptions, stored: Stored) {
    this.#options = options
    this.#stored = stored
    this.#routes = new ApiRoutes(this.#all('apis'))
    const effective = this.#all('plugins').filter((row) => this.#hasEffect(row))
    this.#plugins = Map.groupBy(effective, ({ api_id }) => api_id ?? null)
  }

  async run(): Promise<void> {
    for (const { id = null, username = null, custom_id = null } of this.#all('consumers'))
      this.#add('consumers', { id, username, custom_id })
    for (const kind of configuredKinds(this.#options.model.entities))
      if (kind !== 'consumers' && kind !== 'plugins')
        for (const row of this.#all(kind)) this.#addCredential(kind, row)
    for (const api of this.#all('apis')) await this.#convertApi(api)
    for (const row of this.#plugins.get(null) ?? [])
      if (row.consumer_id || row.enabled !== true) await this.#addPlugin(row, null)
    noteOverlaps(this.rows, this.#stored, this.notes)
  }

  #all(table: string): readonly Row[] {
    return this.#stored.get(table) ?? []
  }

  #add(kind: string, row: Row): void {
    const rows = this.rows.get(kind)
    if (rows) rows.push(row)
    else this.rows.set(kind, [row])
  }

  /** A plugin that runs before the consumer is known ignores per-consumer configurations. */
  #hasEffect({ name, consumer_id }: Row): boolean {
    const plugin = this.#options.plugins.find((plugin) => plugin.name === name)
    return !consumer_id || (plugin?.perConsumer === true && plugin.authenticates === undefined)
  }

  #addCredential(kind: string, { consumer_id, created_at: _, redirect_uri, ...fields }: Row): void {
    const { rsa_public_key: key, username, client_id, id } = fields
    const note = skipReason(kind, fields)
    if (note) {
      this.notes.add(kind.replace(/s$/, '').replace('_', ' '), String(username ?? client_id ?? id), note)
      return
    }
    this.#add(kind, {
      ...fields,
      consumer: consumer_id as string,
      ...(redirect_uri !== undefined && { redirect_uris: redirect_uri }),
      ...(typeof key === 'string' && { rsa_public_key: pemOf(key).toString() }),
    })
  }

  async #convertApi(api: Row): Promise<void> {
    const name = String(api.name ?? api.id)
    const service = serviceFields(api, this.#options.timeouts)
    const plugins = this.#pluginsOf(api)
    const globalPlugins = this.#plugins.get(null) ?? []
    const blockers = await this.#findBlockers([
      ...plugins,
      ...globalPlugins.filter(({ consumer_id }) => consumer_id),
    ])
    if (!service) blockers.push(['upstream_url', 'it is not a URL'])
    for (const [field, reason] of blockers) {
      const hint = 'The API keeps serving requests. Fix this, then run the command again.'
      this.notes.add('api', name, { field, message: `remains an API: ${reason}`, hint })
    }
    if (!service || blockers.length > 0) return
    const id = api.id as string
    this.#add('services', { id, name: api.name ?? null, ...service })
    const ssl = plugins.find((row) => row.name === 'ssl' && row.enabled === true)
    const protocols = protocolsOf(service, ssl)
    const isGrpc = String(service.protocol).startsWith('grpc')
    const routes = this.#routes.fieldsOf(api)
    for (const [at, route] of routes.entries())
      this.#add('routes', {
        id: `${id}${at}`,
        service: id,
        protocols,
        ...route,
        // For gRPC, stripping the path as the API does would remove the method name.
        ...(isGrpc && { strip_path: false }),
      })
    if (ssl) this.#addCertificate(api, ssl)
    for (const row of plugins) await this.#addPlugin(row, id)
    this.#noteDifferences(api, name, routes)
  }

  /**
   * Returns the API's own plugins, and the plugins for all APIs that it does not override. The latter are
   * copied to the service, since a global plugin would apply to other routes too.
   */
  #pluginsOf({ id = null }: Row): readonly Row[] {
    const apiPlugins = this.#plugins.get(id) ?? []
    const globalPlugins = (this.#plugins.get(null) ?? []).filter(
      (row) => !row.consumer_id && row.enabled === true,
    )
    const isReplaced = (row: Row) =>
      apiPlugins.some(
        ({ name, consumer_id, enabled }) => name === row.name && !consumer_id && enabled === true,
      )
    const inherited = globalPlugins.filter((row) => !isReplaced(row))
    const names = inherited.map(({ name }) => name)
    return [...apiPlugins.filter((row) => row.consumer_id || !names.includes(row.name)), ...inherited]
  }

  /** Returns the plugins that only work for APIs, with the reasons. */
  async #findBlockers(plugins: readonly Row[]): Promise<(readonly [field: string, reason: string])[]> {
    const found = plugins
      .filter((row) => row.enabled === true && !needsNoConversion(row))
      .map(async (row) => {
        const reason = await this.#configOf(row)
        return typeof reason === 'string' ? [[`plugin ${row.name}`, reason] as const] : []
      })
    return (await Promise.all(found)).flat()
  }

  /** @param service  the service's id; null for a global plugin */
  async #addPlugin(row: Row, service: string | null): Promise<void> {
    const { id, name, consumer_id: consumer = null, enabled, api_id } = row
    if (name === 'ssl') return
    if (retired.includes(String(name))) {
      const note = {
        message: 'skipped because its service has shut down',
        hint: 'Use http-log to send records elsewhere.',
      }
      this.notes.add('plugin', String(name), note)
      return
    }
    const config = await this.#configOf(row)
    if (typeof config === 'string') return
    this.#add('plugins', { id, name, enabled, config, service, consumer } as Row)
    for (const note of convertConfig(String(name), row.config as JsonObject).notes)
      this.notes.add('plugin', String(name), note)
    if (service && !api_id)
      this.notes.add('plugin', String(name), {
        message: 'now configured on each service, because a global plugin would also apply to other routes',
        hint: 'Add it to any services that you create later.',
      })
    if (consumer && !service && /ratelimiting|rate-limiting/.test(String(name)))
      this.notes.add('plugin', String(name), {
        message: "a consumer's requests to all services are counted together",
        hint: 'Raise the limit, or set it for the consumer on each service.',
      })
  }

  /** Returns the plugin's configuration for routes, or the reason why it cannot be converted. */
  #configOf(row: Row): Promise<JsonObject | string> {
    const known = this.#configs.get(row)
    if (known) return known
    const check = async () => {
      const { model } = this.#options
      const { config } = convertConfig(String(row.name), row.config as JsonObject)
      const consumer = row.consumer_id ? { id: row.consumer_id } : null
      const input = { name: row.name as string, config, consumer }
      const prepared = await model.prepare(model.entities.get('plugins') as Entity, { input })
      if (prepared.kind === 'valid') return prepared.row.config as JsonObject
      return messageParts(prepared.faults).join('; ')
    }
    const config = check()
    this.#configs.set(row, config)
    return config
  }

  /** Adds the `ssl` plugin's certificate, with an SNI for the API's host. */
  #addCertificate({ id: apiId, request_host: host }: Row, { id, config }: Row): void {
    const { cert, key, only_https, accept_http_if_already_terminated } = config as JsonObject
    if (only_https && accept_http_if_already_terminated)
      this.notes.add('plugin', 'ssl', {
        message: 'X-Forwarded-Proto is only honored if the load balancer is in trusted_ips',
        hint: 'Add it there.',
      })
    if (!host) return
    const isKnown = this.rows.get('certificates')?.some((row) => row.id === id)
    if (!isKnown) this.#add('certificates', { id, cert, key } as Row)
    this.#add('snis', { id: apiId, name: String(host).toLowerCase(), certificate: id } as Row)
  }

  #noteDifferences(api: Row, name: string, routes: readonly JsonObject[]): void {
    const { request_host, request_path, upstream_url } = api
    if (request_host)
      this.notes.add('api', undefined, {
        field: 'request_host',
        message: 'routes ignore X-Host-Override, and Host is case-sensitive',
        hint: 'Clients must send the name in Host, in lowercase.',
      })
    if (request_path !== '/' && routes.some(({ paths }) => isDeepStrictEqual(paths, [request_path])))
      this.notes.add('api', undefined, {
        field: 'request_path',
        message: 'a route for /a also matches /ab, which APIs did not',
        hint: 'To match only /a and /a/b, use ~/a(?:/|$).',
      })
    if (/\?[^#]/.test(String(upstream_url)))
      this.notes.add('api', name, {
        field: 'upstream_url',
        message: 'its query string is dropped',
        hint: 'Add it with request-transformer: config.add.querystring.',
      })
  }
}

/** A credential that authenticates nobody for APIs must not start to work for routes. */
function skipReason(kind: string, credential: Row): Note | undefined {
  const secret = { basicauth_credentials: 'password', hmacauth_credentials: 'secret' }[kind]
  if (secret !== undefined && typeof credential[secret] !== 'string')
    return { message: `skipped because it has no ${secret} and never worked`, hint: `Give it a ${secret}.` }
  const field = findUnusableCredential(kind, credential, withoutVaults)?.field
  if (field === undefined) return undefined
  const message = `skipped because its ${field} is a vault reference, which never authenticates anyone`
  return { message, hint: `Give it a different ${field}.` }
}

const withoutVaults = () => ({ variable: undefined, value: undefined })

function needsNoConversion({ name }: Row): boolean {
  return name === 'ssl' || retired.includes(String(name))
}

function protocolsOf({ protocol }: JsonObject, ssl: Row | undefined): readonly string[] {
  const plain = String(protocol).replace(/s$/, '')
  const { only_https } = (ssl?.config ?? {}) as JsonObject
  return only_https === true ? [`${plain}s`] : [plain, `${plain}s`]
}
