import { isObject, type Json, type JsonObject, type Row } from '../../base/json.ts'
import type { ParseMemory } from '../../base/parsing/parse-memory.ts'
import { Fault, RecordFaults } from '../fault.ts'
import type { PluginTraits } from '../plugin-traits.ts'
import type { References } from '../references.ts'
import type { Entity, Fields, RequirePrepared, Shape } from '../schema.ts'
import {
  concernsRequests,
  failsOnStreams,
  isStreamRoute,
  listsOnlyStreams,
  type StreamRole,
  streamConflict,
} from '../stream-plugins.ts'
import { pluginFields } from './plugin-fields.ts'

/** Describes how the Admin UI presents a plugin. */
export interface PluginAbout {
  /** The purpose of the plugin, in one sentence. */
  readonly purpose?: string
  /** The heading under which the plugin is offered, such as `Limit`. */
  readonly group?: string
  /**
   * The fields of `config` that a form shows initially, in this order, with dots between records. Default:
   * all.
   */
  readonly usualFields?: readonly string[]
}

/**
 * A plugin as its own schema document describes it: `config`, and what it changes of the fields of all
 * plugins.
 */
export interface PluginType extends Shape {
  readonly name: string
  readonly about?: PluginAbout
  readonly priority?: number
  readonly streams?: StreamRole
  readonly traits?: PluginTraits | undefined
  /** The entities that the plugin adds to the model, with referenced entities first. */
  readonly entities?: readonly Entity[]
  /** Brings a valid `config` into the form that is stored. */
  readonly normalize?: (config: JsonObject) => JsonObject
  /** Checks the files on this machine that `config` refers to. */
  readonly checkFiles?: (config: JsonObject) => Promise<RecordFaults | undefined>
  /**
   * Compiles a valid `config` with the code that will run it, without blocking the thread.
   * @throws {ParseRejected} if `memory` runs out
   */
  readonly compile?: (config: JsonObject, memory?: ParseMemory) => Promise<CompileResult>
}

/** The errors and warnings of a compilation, each for a field of `config`. */
export type CompileResult = readonly {
  readonly field: string
  readonly message: string
  readonly isError: boolean
}[]

export function pluginsOf(types: readonly PluginType[]): Entity {
  const shapes = new Map<Json, Shape>(types.map((type) => [type.name, shapeOf(type)]))
  const byName = new Map<Json | undefined, PluginType>(types.map((type) => [type.name, type]))
  const checkFiles = async ({ name, enabled, config }: JsonObject) => {
    // A plugin whose file was deleted can still be disabled.
    if (enabled === false || !isObject(config)) return undefined
    const issues = await byName.get(name)?.checkFiles?.(config)
    return issues && RecordFaults.of({ config: issues })
  }
  const compile = async ({ name, enabled, config }: Row, requirePrepared?: RequirePrepared) => {
    const type = byName.get(name)
    if (enabled === false || !isObject(config) || !type?.compile) return []
    requirePrepared?.(JSON.stringify([name, config]), async (memory) => type.compile?.(config, memory))
    return type.compile(config)
  }
  return {
    name: 'plugins',
    description:
      'A plugin configuration enables a plugin for all requests, or for a specific route, service, consumer, consumer group or combination of these.',
    plainFields: ['instance_name'],
    key: 'instance_name',
    // The error reports the first of these field groups whose values are already taken.
    uniqueTogether: [['name', 'route', 'service', 'consumer', 'consumer_group']],
    whole: { unset: 'consumer' },
    lookups: ['consumer'],
    fields: pluginFields,
    traitsOf: ({ name }) => byName.get(name)?.traits,
    variants: {
      by: 'name',
      names: types.map(({ name }) => name),
      shapeOf: (value) => shapes.get(value) ?? new Fault('plugin-name', value),
    },
    checkOthers: async (given, references, stored, row, requirePrepared) =>
      (await checkProtocols(given, references, stored)) ??
      (await checkFiles(given)) ??
      errorOf(await compile(row, requirePrepared)),
    findUnsafe({ name, enabled, config }) {
      const unsafe =
        enabled === false ? undefined : byName.get(name)?.traits?.findUnsafe?.(config as JsonObject)
      return unsafe && { path: ['config', unsafe.field], message: unsafe.reason }
    },
    async warnOfOthers(row, references) {
      const role = byName.get(row.name)?.streams
      const messages = [warnOfRequests(row, role), references && (await warnOfStreams(row, role, references))]
      return [
        ...messages.flatMap((message) => (message ? { path: ['protocols'], message } : [])),
        ...(await compile(row)).map(({ field, message }) => ({ path: ['config', field], message })),
      ]
    },
    normalize(row) {
      const normalize = byName.get(row.name)?.normalize
      return normalize ? { ...row, config: normalize(row.config as JsonObject) } : row
    },
  }
}

function errorOf(result: CompileResult): RecordFaults | undefined {
  const error = result.find(({ isError }) => isError)
  const issues = error && RecordFaults.of({ [error.field]: new Fault('plugin', error.message) })
  return issues && RecordFaults.of({ config: issues })
}

function shapeOf(type: PluginType): Shape {
  const fields: Record<string, Fields[string]> = { ...pluginFields }
  for (const [name, field] of Object.entries(type.fields)) fields[name] = { ...fields[name], ...field }
  // A plugin that runs before the consumer is known cannot depend on its groups either.
  if (fields.consumer_group && fields.consumer?.eq === null)
    fields.consumer_group = { ...fields.consumer_group, eq: null }
  const entity_checks = [
    ...(type.entity_checks ?? []),
    { mutually_exclusive: ['consumer', 'consumer_group'] },
  ]
  return { fields, entity_checks }
}

/**
 * If `protocols` is given, it must overlap with the protocols of the plugin's route, or of one of its
 * service's routes. An update is checked only if it changes one of these fields, since the stored `protocols`
 * can be the default, which need not overlap.
 */
async function checkProtocols(
  given: JsonObject,
  references: References | undefined,
  stored: Row | undefined,
): Promise<RecordFaults | undefined> {
  const { protocols, route, service } = given
  if (!references || !Array.isArray(protocols)) return undefined
  const checkedOf = (row: JsonObject) =>
    [row.protocols, ...[row.route, row.service].map((other) => isObject(other) && other.id)].join()
  if (stored && checkedOf(stored) === checkedOf(given)) return undefined
  const isShared = (others: readonly string[]) => others.some((protocol) => protocols.includes(protocol))
  if (isObject(route)) {
    const routeProtocols = await references.protocolsOfRoute(route.id as string)
    return !routeProtocols || isShared(routeProtocols)
      ? undefined
      : RecordFaults.of({ protocols: new Fault('route-protocols') })
  }
  if (!isObject(service)) return undefined
  const protocolsByRoute = await references.protocolsOfService(service.id as string)
  const isServed = protocolsByRoute.length === 0 || protocolsByRoute.some(isShared)
  return isServed ? undefined : RecordFaults.of({ protocols: new Fault('service-protocols') })
}

function warnOfRequests(row: Row, role: StreamRole): string | undefined {
  const isGlobal = (row.route ?? row.service) == null
  if (!isGlobal || !listsOnlyStreams(row) || !concernsRequests(row, role)) return undefined
  return 'the plugin also runs on HTTP requests: to apply it only to connections, attach it to their routes or services'
}

/**
 * Only for the import of Kong's tables, which sees one row at a time. Writes use warnings/stream-routes.ts.
 */
async function warnOfStreams(
  row: Row,
  role: StreamRole,
  references: References,
): Promise<string | undefined> {
  if (!failsOnStreams(row, role)) return undefined
  const { route, service } = row
  if (isObject(route)) {
    const protocols = (await references.protocolsOfRoute(route.id as string)) ?? []
    return isStreamRoute({ protocols }) ? streamConflict(row, 'its route').reason : undefined
  }
  if (!isObject(service)) return streamConflict(row, 'each stream route').reason
  const protocolsByRoute = await references.protocolsOfService(service.id as string)
  const hasStreams = protocolsByRoute.some((protocols) => isStreamRoute({ protocols }))
  return hasStreams ? streamConflict(row, 'each stream route of its service').reason : undefined
}
