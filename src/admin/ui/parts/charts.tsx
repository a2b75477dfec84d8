// Requests, errors and latency of the last hour.
import type { Traffic, TrafficMinute } from '../../../reports/cluster-activity.ts'
import { hasManyErrors } from '../../../reports/traffic-terms.ts'
import { now } from '../state/clock.ts'
import { formatAmount, formatTime } from '../words/numbers.ts'

const hourMs = 3_600_000
/** The axis begins with the data, but two samples should not look like an hour. */
const spanMinMs = 5 * 60_000
const [width, height] = [300, 60]

interface ChartsProps {
  /** Undefined while it loads; the charts keep their space in the layout. */
  readonly traffic: Traffic | undefined
  /** Times that get a dashed line. */
  readonly marks?: readonly number[]
}

export function Charts({ traffic, marks = [] }: ChartsProps) {
  const { recent, minutes = [], gateway_p99_ms: gatewayMs } = traffic ?? {}
  const errorShare = ({ errors, requests }: Pick<TrafficMinute, 'errors' | 'requests'>) =>
    requests > 0 ? (100 * errors) / requests : null
  // The first seconds of a minute are not representative of it.
  const common = { minutes: minutes.filter(({ seconds }) => seconds >= 3 || minutes.length === 1), marks }
  return (
    <div class="charts">
      <Chart {...common} name="Requests" unit=" per second" value={recent?.requests_per_s} read={rateOf} />
      <Chart
        {...common}
        name="Errors"
        unit="%"
        value={recent && errorShare(recent)}
        read={errorShare}
        isWrong={recent !== undefined && hasManyErrors(recent)}
      />
      <Chart
        {...common}
        name="p99 latency"
        unit=" ms"
        value={recent?.p99_ms}
        read={({ p99_ms }) => p99_ms}
        note={gatewayMs == null ? '' : `${formatAmount(gatewayMs)} ms in Troop`}
      />
    </div>
  )
}

function rateOf({ requests, seconds }: TrafficMinute): number {
  return requests / Math.max(1, seconds)
}

interface ChartProps {
  readonly name: string
  readonly unit: string
  readonly value: number | null | undefined
  readonly note?: string
  readonly isWrong?: boolean
  readonly minutes: readonly TrafficMinute[]
  /** Returns null where nothing was measured. */
  readonly read: (minute: TrafficMinute) => number | null
  readonly marks: readonly number[]
}

function Chart({ name, unit, value, note, isWrong, minutes, read, marks }: ChartProps) {
  const end = Math.max(now.peek() - (now.peek() % 60_000), minutes.at(-1)?.at ?? 0)
  const spanMs = Math.min(hourMs, Math.max(spanMinMs, end - (minutes[0]?.at ?? end)))
  const values = minutes.map(read)
  const highest = Math.max(0, ...values.map((one) => one ?? 0))
  const x = (at: number) => Math.min(width, (1 - (end - at) / spanMs) * width).toFixed(1)
  const y = (one: number) => (height - 1 - (highest > 0 ? (one / highest) * (height - 11) : 0)).toFixed(1)
  const steps = minutes.map(({ at }, i) => {
    const one = values[i]
    if (one == null) return ''
    // A minute without neighbours is a dot.
    return values[i - 1] == null ? `M${x(at)} ${y(one)}h0` : `L${x(at)} ${y(one)}`
  })
  const limit = values.some((one) => one !== null) ? `peak ${formatAmount(highest)}${unit}` : 'no data'
  return (
    <figure>
      <figcaption class={isWrong ? 'fail' : undefined}>
        {isWrong && '× '}
        {name} <b>{value == null ? <span class="soft">none</span> : formatAmount(value)}</b>
        {value != null && unit} <span class="soft old">{note}</span>
      </figcaption>
      <svg
        viewBox={`0 0 ${width} ${height}`}
        preserveAspectRatio="none"
        role="img"
        aria-label={`${name} in the last hour, ${limit}`}
      >
        <path class="l" d={steps.join('')} />
        <path class="dot" d={steps.findLast((step) => step)?.replace(/^.([^h]*).*/, 'M$1h0')} />
        <path
          class="e"
          d={marks
            .filter((at) => at > end - spanMs)
            .map((at) => `M${x(at)} 0V${height}`)
            .join('')}
        />
      </svg>
      <div class="scale">
        <span>{formatTime(end - spanMs)}</span>
        <span>{limit}</span>
        <span>{formatTime(end)}</span>
      </div>
    </figure>
  )
}
