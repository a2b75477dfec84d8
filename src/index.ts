// What the package offers to programs: writing plugins. Everything else is the command line's.
export { type Kysely, sql } from 'kysely'
export type { Migration } from 'kysely/migration'
export type { Clock } from './base/clock.ts'
export type { Json, JsonObject, Row } from './base/json.ts'
export type { Logger } from './base/logger.ts'
export type { View } from './catalog/catalog.ts'
export type { ConfigOf } from './plugin-api/config-type.ts'
export {
  type AccessTools,
  type AdminHost,
  type AdminReply,
  type AdminRequest,
  type AdminResponse,
  type AdminRoute,
  type Answer,
  type Ask,
  andThen,
  type BodyChange,
  type BodyLimit,
  type BodyPipe,
  type Counters,
  type Counting,
  definePlugin,
  type JobFailure,
  type JobRows,
  type JobTools,
  type KeyPair,
  type Limits,
  type LogRecord,
  type NodeAnswers,
  type Phases,
  type Plugin,
  type PluginAnswer,
  type PluginConnection,
  type PluginHeaders,
  type PluginHost,
  type PluginRequest,
  type PluginResponse,
  Refusal,
  type ResponseObserver,
  type SeriesMetric,
  type SeriesWriter,
  type Tally,
  type Where,
  type Writer,
} from './plugin-api/plugin.ts'
export { type CredentialColumns, createCredentialTable } from './plugin-kit/auth/credential-table.ts'
export { identifyOwner } from './plugin-kit/auth/identity.ts'
export { type CounterTable, counterTable } from './plugin-kit/limits/counter-table.ts'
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
