// The fields that specify which trace headers a plugin reads and writes, and their meaning.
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
const defaultOrder: readonly ReaderName[] = ['b3', 'w3c', 'jaeger', 'ot', 'datadog', 'aws', 'gcp']

export function propagationField(defaultFormat: FormatName) {
  return record(
    {
      extract: described(
        list(text({ one_of: readable })),
        "The formats to extract the client's trace context from. The first one present in the request is used.",
      ),
      clear: described(list(text({ format: fieldName })), 'Headers to remove after they have been read.'),
      inject: described(
        list(text({ one_of: writable })),
        'The formats to send to the service. `preserve` uses the format that the client sent.',
      ),
      default_format: described(
        text({ ...required, one_of: formatNames }),
        'The format that `preserve` uses if the client did not send a trace context.',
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
  "Applies only if none of the three lists in `propagation` is set. The chosen format is sent in addition to the client's, and `ignore` always starts a new trace.",
)

export const traceIdHeader = described(
  text({ format: fieldName }),
  'The response header that returns the trace id to the client.',
)

export function propagationOf({ propagation, header_type }: PropagationConfig): Propagation {
  const { extract, clear, inject, default_format: defaultFormat } = propagation
  if (extract || clear || inject)
    return { extract: extract ?? [], clear: clear ?? [], inject: inject ?? [], defaultFormat }
  if (header_type === 'ignore') return { extract: [], clear: [], inject: [defaultFormat], defaultFormat }
  const written = new Set(['preserve', header_type ?? 'preserve'] as const)
  return { extract: defaultOrder, clear: [], inject: [...written], defaultFormat }
}
