// Kong's variables about traces. Before Kong 3.2, their names began with `OPENTELEMETRY_TRACING`.
import { type Context, each, type Outcome, type Row, setting, translated } from './row.ts'

const rateNames = ['TRACING_SAMPLING_RATE', 'OPENTELEMETRY_TRACING_SAMPLING_RATE']

/** Kong's default of `tracing_sampling_rate`. */
const kongRate = '0.01'

export const tracingRows: Record<string, Row> = {
  ...each(
    'TRACING_INSTRUMENTATIONS OPENTELEMETRY_TRACING',
    translated(
      ['proxy.trace_sampling_rate'],
      "Without a variable for the rate, `off` makes it 0, and any other value makes it Kong's 0.01. The spans are always those of the request and of its attempts.",
      defaultRate,
    ),
  ),
  ...each(rateNames.join(' '), setting('proxy.trace_sampling_rate')),
}

function defaultRate(text: string, { textOf }: Context): Outcome {
  if (rateNames.some((name) => textOf(name) !== undefined)) return {}
  return { texts: { 'proxy.trace_sampling_rate': text === 'off' ? '0' : kongRate } }
}
