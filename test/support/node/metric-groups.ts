import { features } from '../../../src/features/features.ts'
import { familyGroups } from '../../../src/features/metrics/metric-families.ts'

const all = [
  ...familyGroups.flatMap(({ title, families }) => families.map((family) => ({ ...family, group: title }))),
  ...Object.values(features).flatMap(({ metrics }) => [...metrics]),
]

/** All metrics of a node without custom plugins, under the headings of the manual. */
export const metricGroups = [...Map.groupBy(all, ({ group }) => group)].map(([title, families]) => ({
  title,
  families,
}))
