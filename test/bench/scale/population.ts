// Many APIs and credentials, put into a database before any node is there: past the log, which nobody has
// read yet.
import type { TestDatabase } from '../../support/datastore/postgres.ts'

/** A third each: a host of its own, a wildcard host, and a path of two segments. All lead to one upstream. */
export async function populate(
  database: TestDatabase,
  upstreamUrl: string,
  { apis, credentials }: { readonly apis: number; readonly credentials: number },
): Promise<void> {
  await pastTheLog(database, 'apis', () =>
    database.query(
      `insert into apis (name, upstream_url, request_host, request_path)
       select 'api-' || i, $1,
         case i % 3 when 0 then 'host-' || i || '.example.com' when 1 then '*.wild-' || i || '.example.com' end,
         case i % 3 when 2 then '/team-' || i % 100 || '/service-' || i end
       from generate_series(0, $2::int - 1) i`,
      [upstreamUrl, apis],
    ),
  )
  if (credentials === 0) return
  await pastTheLog(database, 'consumers', () =>
    database.query(`insert into consumers (username) select 'user ' || i from generate_series(0, 99) i`),
  )
  await pastTheLog(database, 'keyauth_credentials', () =>
    database.query(
      `insert into keyauth_credentials (consumer_id, key)
       select users.ids[1 + i % 100], 'key-' || i
       from generate_series(0, $1::int - 1) i, (select array_agg(id) as ids from consumers) users`,
      [credentials],
    ),
  )
}

/** Routes with a host of their own, each with a service and a plugin. */
export async function populateRoutes(
  database: TestDatabase,
  upstreamUrl: string,
  count: number,
): Promise<void> {
  const { hostname, port } = new URL(upstreamUrl)
  await pastTheLog(database, 'gateway_services', () =>
    database.query(
      `insert into gateway_services (name, protocol, host, port, retries, connect_timeout, write_timeout, read_timeout, tags)
       select 'service-' || i, 'http', $1, $2, 5, 60000, 60000, 60000, '["team-a"]' from generate_series(0, $3::int - 1) i`,
      [hostname, port, count],
    ),
  )
  await pastTheLog(database, 'gateway_routes', () =>
    database.query(
      `insert into gateway_routes (name, protocols, hosts, paths, regex_priority, path_handling, service, tags)
       select replace(name, 'service', 'route'), '["http", "https"]', jsonb_build_array(name || '.example.com'),
         '["/v1"]', 0, 'v0', id, tags from gateway_services`,
    ),
  )
  await pastTheLog(database, 'gateway_plugins', () =>
    database.query(
      `insert into gateway_plugins (name, protocols, route, config, tags)
       select 'correlation-id', '["grpc", "grpcs", "http", "https"]', id,
         '{"header_name": "Kong-Request-ID", "generator": "uuid#counter", "echo_downstream": false}', tags
       from gateway_routes`,
    ),
  )
}

/** How to ask for an API: `Host` and path. */
export function routeOf(i: number): { readonly host: string; readonly path: string } {
  if (i % 3 === 0) return { host: `host-${i}.example.com`, path: '/any' }
  if (i % 3 === 1) return { host: `some.wild-${i}.example.com`, path: '/any' }
  return { host: 'nobody.example.org', path: `/team-${i % 100}/service-${i}/any` }
}

export async function pastTheLog(
  database: TestDatabase,
  table: string,
  write: () => Promise<unknown>,
): Promise<void> {
  await database.query(`alter table ${table} disable trigger log_change`)
  await write()
  await database.query(`alter table ${table} enable always trigger log_change`)
  await database.query(`analyze ${table}`)
}
