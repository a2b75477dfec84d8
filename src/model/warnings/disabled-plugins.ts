// Warns of disabled plugins that look like an exception. A disabled configuration counts as absent, so it
// does not turn off a configuration of the same plugin with a wider scope.
import type { CheckedRows, EntityWarning } from './checked-rows.ts'

export function* checkDisabledPlugins(rows: CheckedRows): Generator<EntityWarning> {
  for (const row of rows.plugins) {
    if (row.enabled !== false || !rows.source.isWritten(row)) continue
    const wider = rows.effectivePlugin(
      row,
      row.route,
      row.route ? (rows.routesOf(row)[0]?.service ?? null) : row.service,
    )
    if (!wider) continue
    const owner = (['route', 'service', 'consumer', 'consumer_group'] as const).find((field) => wider[field])
    const other = owner ? `the ${row.name} of the ${owner.replace('_', ' ')}` : `the global ${row.name}`
    yield {
      row,
      path: ['enabled'],
      message: `a disabled plugin does not create an exception, so ${other} runs instead`,
      hint: `to create an exception, replace ${other} with configurations only where it is needed`,
    }
  }
}
