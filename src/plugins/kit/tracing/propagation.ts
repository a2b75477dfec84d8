// The fields that say which trace headers a plugin reads and writes, and their meaning.
import { described, list, record, required, text } from '../../../model/fields.ts'
import { fieldName } from '../schema-fields.ts'
import { type FormatName, formatNames, type ReaderName } from './trace-formats.ts'

export interface Propagation {
  readonly extract: readonly ReaderName[]
  readonly clear: readonly string[]
  /** `preserve` stands for the caller's format, or else for `defaultFormat`. */
  readonly inject: readonly (FormatName | 'preserve')[]
  readonly defaultFormat: FormatName
}

export interface PropagationConfig {
  readonly propagation: {
    readonly extract: Propagation['extract'] | null
    readonly clear: Propagation['clear'] | null
    readonly inject: Propagation['inject'] | null
    readonly default_format: FormatName
  }
  readonly header_type: FormatName | 'preserve' | 'ignore' | null
}

const readable = ['aws', 'b3', 'datadog', 'gcp', 'jaeger', 'ot', 'w3c'] as const
const writable = ['aws', 'b3', 'b3-single', 'datadog', 'gcp', 'jaeger', 'ot', 'preserve', 'w3c'] as const

/** Kong's order. */
const usualOrder: readonly ReaderName[] = ['b3', 'w3c', 'jaeger', 'ot', 'datadog', 'aws', 'gcp']

export function propagationField(defaultFormat: FormatName) {
  return record(
    {
      extract: described(
        list(text({ one_of: readable })),
        "The formats in which the client's trace is sought. The first one that the request has counts.",
      ),
      clear: described(list(text({ format: fieldName })), 'Headers that are removed after they were read.'),
      inject: described(
        list(text({ one_of: writable })),
        'The formats that the service gets. `preserve` is the format that the client has sent.',
      ),
      default_format: described(
        text({ ...required, one_of: formatNames }),
        'The format for `preserve` if the client has sent no trace.',
      ),
    },
    { default: { default_format: defaultFormat } },
  )
}

export const headerType = described(
  text({
    default: 'preserve',
    one_of: ['aws', 'b3', 'b3-single', 'datadog', 'gcp', 'ignore', 'jaeger', 'ot', 'preserve', 'w3c'],
    deprecation: { old_default: 'preserve', removal_in_version: '4.0' },
  }),
  "Counts while `propagation` has none of its three lists. A format is sent beside the client's, and `ignore` always begins a new trace.",
)

export const traceIdHeader = described(
  text({ format: fieldName }),
  'The response header in which the client gets the id of the trace.',
)

export function propagationOf({ propagation, header_type }: PropagationConfig): Propagation {
  const { extract, clear, inject, default_format: defaultFormat } = propagation
  if (extract || clear || inject)
    return { extract: extract ?? [], clear: clear ?? [], inject: inject ?? [], defaultFormat }
  if (header_type === 'ignore') return { extract: [], clear: [], inject: [defaultFormat], defaultFormat }
  const written = new Set(['preserve', header_type ?? 'preserve'] as const)
  return { extract: usualOrder, clear: [], inject: [...written], defaultFormat }
}
