// Copies grants to new tables and views, so that nodes and backups need no new grant after an upgrade.
import { type Kysely, sql } from 'kysely'

/** Grants each role the same privileges on `targets` that it has on the table `model`. */
export async function copyGrants(
  db: Kysely<unknown>,
  model: string,
  targets: readonly string[],
): Promise<void> {
  const grants = sql<{ statement: string }>`
    select format('grant %s on %s to %s', string_agg(privilege_type, ', '), ${targets.join(', ')}::text,
      case grantee when 0 then 'public' else grantee::regrole::text end) as statement
    from pg_class, aclexplode(coalesce(relacl, acldefault('r', relowner)))
    where oid = ${model}::text::regclass and pg_get_userbyid(grantee) <> current_user group by grantee`
  for (const { statement } of (await grants.execute(db)).rows) await sql.raw(statement).execute(db)
}
