// Builds the `{ id, name }` reference with which reports identify a row. Workers use this file, so it must
// not load the schemas of the reports.
import type { Row } from '../base/json.ts'
import type { Reference } from './request-explanation.ts'

export function referenceTo({ id, name }: Row): Reference {
  return { id: String(id), name: typeof name === 'string' ? name : null }
}
