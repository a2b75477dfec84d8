// The core's migrations. Listed explicitly instead of read from the directory, so exactly the imported ones run.

import type { Migration } from 'kysely/migration'
import * as log from './0001_log.ts'
import * as entities from './0002_entities.ts'
import * as nodes from './0003_nodes.ts'
import * as freshness from './0004_freshness.ts'
import * as globalPlugins from './0005_global_plugins.ts'
import * as acme from './acme.ts'
import * as appliedFile from './applied-file.ts'
import * as bulkChanges from './bulk-changes.ts'
import * as bulkSpeed from './bulk-speed.ts'
import * as canary from './canary.ts'
import * as compression from './compression.ts'
import * as consumerGroups from './consumer-groups.ts'
import * as credentials from './credentials.ts'
import * as datastoreIdentity from './datastore-identity.ts'
import * as datastoreNotes from './datastore-notes.ts'
import * as datastoreParts from './datastore-parts.ts'
import * as gateway from './gateway.ts'
import * as groupHistory from './group-history.ts'
import * as history from './history.ts'
import * as hostCollation from './host-collation.ts'
import * as limitConn from './limit-conn.ts'
import * as logHead from './log-head.ts'
import { deferringLogIndexes } from './log-indexes.ts'
import * as luaFields from './lua-fields.ts'
import * as mtlsCredentials from './mtls-credentials.ts'
import * as newerPlugins from './newer-plugins.ts'
import * as openidFields from './openid-fields.ts'
import * as pluginRequirements from './plugin-requirements.ts'
import * as preservedMethod from './preserved-method.ts'
import * as requiredVersions from './required-versions.ts'
import * as routeExpressions from './route-expressions.ts'
import * as secretReferences from './secret-references.ts'
import * as upstreams from './upstreams.ts'
import * as windowLimits from './window-limits.ts'

/** Executed in the order of their names, so a new one must sort last. */
export const coreMigrations: Readonly<Record<string, Migration>> = {
  '0001_log': log,
  '0002_entities': entities,
  '0003_nodes': nodes,
  '0004_freshness': freshness,
  '0005_global_plugins': globalPlugins,
}

/**
 * Separate modules, since nodes of version 0.1.0 refuse to start with an unknown core migration, but ignore unknown
 * modules.
 */
export const datastoreMigrations: Readonly<Record<string, Migration>> = {
  '0001_datastore_identity': datastoreIdentity,
  '0002_host_collation': hostCollation,
  '0003_history': deferringLogIndexes(history),
  '0004_datastore_parts': datastoreParts,
  '0005_group_history': groupHistory,
  '0006_log_head': logHead,
}

export const gatewayMigrations: Readonly<Record<string, Migration>> = {
  '0001_entities': gateway,
  '0002_required_versions': requiredVersions,
  '0003_bulk_changes': bulkChanges,
  '0004_upstreams': upstreams,
  '0005_applied_file': appliedFile,
  '0006_credentials': credentials,
  '0007_bulk_speed': bulkSpeed,
  '0008_secret_references': secretReferences,
  '0009_newer_plugins': newerPlugins,
  '0010_route_expressions': routeExpressions,
  '0011_lua_fields': luaFields,
  '0012_mtls_credentials': mtlsCredentials,
  '0013_acme': acme,
  '0014_openid_fields': openidFields,
  '0015_preserved_method': preservedMethod,
  '0016_limit_conn': limitConn,
  '0017_compression': compression,
  '0018_consumer_groups': consumerGroups,
  '0019_canary': canary,
  '0020_window_limits': windowLimits,
  '0021_plugin_requirements': pluginRequirements,
  '0022_datastore_notes': datastoreNotes,
}
