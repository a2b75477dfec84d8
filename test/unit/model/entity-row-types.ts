// A test for the type check alone: it fails if a marked line compiles, or if another one does not.
import type {
  AccessTools,
  ConsumerRow,
  PluginRequest,
  PluginRow,
  RouteRow,
  Row,
  ServiceRow,
  TargetRow,
  UpstreamRow,
} from 'troop'
import {
  added,
  described,
  headers,
  integer,
  list,
  number,
  record,
  set,
  text,
  to,
  upstreamPath,
  withoutEffect,
} from '../../../src/model/fields.ts'
import { defineShippedPlugin } from '../../../src/plugins/api/shipped.ts'
import type { GrantRequest } from '../../../src/plugins/shipped/oauth2/grant-store.ts'
import type { Match } from '../../../src/proxy/pipeline/match.ts'
import type { ProxyRequest } from '../../../src/proxy/pipeline/proxy-request.ts'
import type { ShareHolder } from '../../../src/proxy/stats/holder.ts'

export function readService(service: ServiceRow): Row {
  service.connect_timeout satisfies number | null | undefined
  // @ts-expect-error: the field is misspelt
  void service.conect_timeout
  return service
}

export function readRoute(route: RouteRow): Row {
  route.strip_path satisfies boolean
  // @ts-expect-error: the field is misspelt
  void route.strip_paths
  return route
}

export function readConsumer(consumer: ConsumerRow): Row {
  consumer.username satisfies string | null | undefined
  // @ts-expect-error: the field is misspelt
  void consumer.user_name
  return consumer
}

export function readUpstream(upstream: UpstreamRow): Row {
  upstream.healthchecks.active.healthy.interval satisfies number | null
  // @ts-expect-error: the field is misspelt
  void upstream.healthchecks.active.healthy.intervall
  return upstream
}

export function readTarget(target: TargetRow): Row {
  target.upstream satisfies string
  // @ts-expect-error: the field is misspelt
  void target.upstream_id
  return target
}

export function readPlugin(plugin: PluginRow): Row {
  plugin.enabled satisfies boolean
  // @ts-expect-error: the field is misspelt
  void plugin.enable
  return plugin
}

export function readInProxy({ subject }: Match, { row }: ShareHolder, { serviceChanges }: ProxyRequest) {
  void [subject.name, row.name, serviceChanges?.host]
  // @ts-expect-error: the field is misspelt
  void subject.nmae
  // @ts-expect-error: the field is misspelt
  void row.nmae
  // @ts-expect-error: the field is misspelt
  void serviceChanges?.hosts
}

export function readInOAuth({ request, plugin, config }: GrantRequest) {
  void [request.service?.id, plugin.id, config.token_expiration]
  // @ts-expect-error: the field is misspelt
  void request.service?.uuid
  // @ts-expect-error: the field is misspelt
  void plugin.uuid
  // @ts-expect-error: the field is misspelt
  void config.token_expiry
}

export function readAsCustomPlugin({ service, route, consumer }: PluginRequest, { plugin }: AccessTools) {
  const untyped = [service?.anything, route?.anything, consumer?.anything, plugin.api_id]
  return [untyped, (service as ServiceRow | null)?.host]
}

export const shipped = defineShippedPlugin({
  name: 'typed',
  schema: { fields: { config: record({ word: text() }) } },
  phases: {
    access({ service, route, consumer }, config, { plugin }) {
      void [service?.host, route?.paths, consumer?.username, plugin.route, config.word]
      // @ts-expect-error: the field is misspelt
      void service?.hosts
      // @ts-expect-error: the field is misspelt
      void route?.path
      // @ts-expect-error: the field is misspelt
      void consumer?.name
      // @ts-expect-error: the field is misspelt
      void plugin.route_id
      // @ts-expect-error: the field is misspelt
      void config.words
      return undefined
    },
  },
})

/** Each has a known attribute, too: TypeScript itself rejects an object without any. */
export const fields = [
  text({ required: true, unique: true }),
  // @ts-expect-error: the attribute is misspelt
  text({ required: true, uniqe: true }),
  // @ts-expect-error: the attribute is misspelt
  integer(0, 1, { required: true, uniqe: true }),
  // @ts-expect-error: the attribute is misspelt
  number(0, 1, { required: true, uniqe: true }),
  // @ts-expect-error: the attribute is misspelt
  list(text(), { required: true, uniqe: true }),
  // @ts-expect-error: the attribute is misspelt
  set(text(), { required: true, uniqe: true }),
  // @ts-expect-error: the attribute is misspelt
  record({}, { required: true, uniqe: true }),
  // @ts-expect-error: the attribute is misspelt
  to('services', { required: true, uniqe: true }),
  // @ts-expect-error: the attribute is misspelt
  upstreamPath({ required: true, uniqe: true }),
  // @ts-expect-error: the attribute is misspelt
  headers(text(), { required: true, uniqe: true }),
  // @ts-expect-error: the attribute is misspelt
  list({ type: 'string', uniqe: true }),
  // @ts-expect-error: the attribute is misspelt
  record({ word: { type: 'string', uniqe: true } }),
  // @ts-expect-error: the attribute is misspelt
  headers({ type: 'string', uniqe: true }),
  // @ts-expect-error: the attribute is misspelt
  added({ type: 'string', uniqe: true }),
  // @ts-expect-error: the attribute is misspelt
  withoutEffect({ type: 'string', uniqe: true }, 'nothing reads it'),
  // @ts-expect-error: the attribute is misspelt
  described({ type: 'boolean', defalt: true }, 'A flag.'),
]
