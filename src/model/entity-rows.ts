// The types of stored rows, derived from the declarations of their entities. The store, the log and the
// catalog handle any `Row`. Code that gets rows of one table from them casts once, and passes the type on.
import type { Json } from '../base/json.ts'
import type { consumers } from './entities/consumers.ts'
import type { pluginFields } from './entities/plugin-fields.ts'
import type { routeFields } from './entities/routes.ts'
import type { services } from './entities/services.ts'
import type { targets } from './entities/targets.ts'
import type { upstreams } from './entities/upstreams.ts'
import type { RowOf } from './values.ts'

export type ServiceRow = RowOf<typeof services.fields>
export type RouteRow = RowOf<typeof routeFields>
export type ConsumerRow = RowOf<typeof consumers.fields>
export type UpstreamRow = RowOf<typeof upstreams.fields>
export type TargetRow = RowOf<typeof targets.fields>
/** One configuration of a plugin. */
export type PluginRow = RowOf<typeof pluginFields>

/** The fields that identify a service, a route, a plugin's configuration or an API of Kong 0.8. */
export type NamedRow = Pick<RouteRow, 'id' | 'name'>

/**
 * A row of which only the names of the fields are known, such as a consumer that a plugin has synthesized, or
 * a row that may be one of Kong 0.8. Every `Row` fits without a cast.
 */
export type Unchecked<Typed> = { readonly [Name in keyof Typed]?: Json }
