// Marks the rows of data planes, and keeps nodes away that would take them for members of the mesh.
import { type Kysely, sql } from 'kysely'
import { copyGrants } from './grants.ts'
import { dropRequirement, type NewerRows, requireVersion } from './newer-rows.ts'

/** Older nodes cannot reach a data plane, so their writes would name it as lagging for ever. */
const dataPlanes: NewerRows = {
  version: '0.5.0',
  table: 'nodes',
  key: 'name',
  view: 'data_planes',
  subject: 'a data plane',
  condition: (row) => `${row}.role = 'data_plane' and ${row}.status <> 'left'`,
}

export async function up(db: Kysely<unknown>): Promise<void> {
  // The name tells the role (src/cluster/membership/member.ts), so the two cannot disagree.
  await sql`
    alter table nodes add column role text
    generated always as (case when name ~ '(^|_)data-plane_[^_]*$' then 'data_plane' end) stored`.execute(db)
  await requireVersion(db, dataPlanes)
  await copyGrants(db, dataPlanes.table, [dataPlanes.view])
}

export async function down(db: Kysely<unknown>): Promise<void> {
  await dropRequirement(db, dataPlanes)
  await sql`alter table nodes drop column role`.execute(db)
}
