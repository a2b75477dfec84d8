// The response to a request above its rate limit, and the fields that change it.
import { Fault } from '../../../model/fault.ts'
import { described, text } from '../../../model/fields.ts'
import type { ValuesOf } from '../../../model/values.ts'
import { Refusal } from '../../api/plugin.ts'

const defaultCode = 429
const defaultMessage = 'API rate limit exceeded'

export const rejectionFields = {
  error_code: described(
    { type: 'number', default: defaultCode, gt: 0, check: checkStatus },
    'The status code returned for rejected requests.',
  ),
  error_message: described(text({ default: defaultMessage }), 'The message returned for rejected requests.'),
} as const

export function limitRejection({ error_code, error_message }: ValuesOf<typeof rejectionFields>): Refusal {
  return new Refusal(error_code ?? defaultCode, error_message ?? defaultMessage)
}

/** Kong accepts any number, and fails when it has to send it as a status. */
function checkStatus(status: number): Fault | undefined {
  return Number.isInteger(status) && status >= 200 && status <= 599
    ? undefined
    : new Fault('between', 200, 599)
}
