// What the package offers to programs: writing plugins. Everything else is the command line's.
export { type Kysely, sql } from 'kysely'
export type { Migration } from 'kysely/migration'
export type { Clock } from './base/clock.ts'
export type { Json, JsonObject, Row } from './base/json.ts'
export type { Logger } from './base/logs/logger.ts'
export type { View } from './catalog/catalog.ts'
export type {
  AdminHost,
  AdminReply,
  AdminRequest,
  AdminResponse,
  AdminRoute,
  Answer,
  NodeAnswers,
} from './plugin-api/admin.ts'
export type { ConfigOf } from './plugin-api/config-type.ts'
export type {
  Ask,
  Counters,
  Counting,
  Limits,
  PluginHost,
  SeriesMetric,
  SeriesWriter,
  Tally,
  Where,
  Writer,
} from './plugin-api/host.ts'
export type { JobFailure, JobRows, JobTools } from './plugin-api/job.ts'
export {
  type AccessTools,
  andThen,
  definePlugin,
  type KeyPair,
  type Phases,
  type Plugin,
  Refusal,
} from './plugin-api/plugin.ts'
export type {
  BodyLimit,
  BodyPipe,
  LogRecord,
  PluginAnswer,
  PluginConnection,
  PluginHeaders,
  PluginRequest,
  ResponseObserver,
} from './plugin-api/request.ts'
export type { BodyChange, PluginResponse } from './plugin-api/response.ts'
export { abortSignalOf } from './plugin-api/shipped.ts'
export { type CredentialColumns, createCredentialTable } from './plugin-kit/auth/credential-table.ts'
export { identifyOwner } from './plugin-kit/auth/identity.ts'
export { type HttpCall, HttpClient, type HttpResult } from './plugin-kit/http-client.ts'
export { type CounterTable, counterTable } from './plugin-kit/limits/counter-table.ts'
export { PerRequest } from './plugin-kit/per-request.ts'
export { queryValues } from './plugin-kit/query.ts'
export {
  commonFields,
  consumerField,
  credentialFields,
  defineEntity,
  type Lookup,
  type Table as Entity,
  type TableField as Field,
  type TableFields as Fields,
} from './tables/define.ts'
