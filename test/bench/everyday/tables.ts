// Puts the results into tables and notes. The first two tables are meant for the manual.
import { inMs, markdownTable, quantile } from '../../support/measure.ts'
import { busyNote } from './busy-note.ts'
import { ownName } from './contenders.ts'
import { type Comparison, multipleOf, type Result } from './costs.ts'
import { peers } from './peers.ts'
import { busyPercentOf, cpuUsOf, rateOf, sumOf } from './turns.ts'

const floorName = peers.node.name
/** Every other contender is a gateway, to which the table gives Troop's ratio. */
const proxyNames = Object.values(peers)
  .filter((peer) => peer !== peers.kong && peer !== peers['kong-tuned'])
  .map(({ name }) => name)

export function tablesOf(comparisons: readonly Comparison[]): string {
  const names = [...new Set(comparisons.flatMap(({ results }) => results.map(({ name }) => name)))]
  const base = names[0] as string
  const shares = comparisons.flatMap(({ traffic, results }) =>
    results.map(({ name, batches }) => ({
      traffic: traffic.name,
      proxy: name,
      percent: busyPercentOf(sumOf(batches)),
    })),
  )
  const columns = ['traffic', 'proxy', 'CPU µs', `× ${base}`, '±', 'requests/s', 'busy %', "load's µs"]
  return [
    `CPU time of a request, as a multiple of that of ${base}:`,
    costTable(comparisons, names),
    ...jwtNote(comparisons),
    ...floorNote(comparisons),
    ...timeTable(comparisons, names),
    markdownTable([columns, ...comparisons.flatMap(detailsOf)]),
    busyNote(shares, base),
  ].join('\n\n')
}

export function detailsOf({ traffic, results }: Comparison): string[][] {
  return results.map((result, i) => {
    const work = sumOf(result.batches)
    const { value, error } = multipleOf(result, results[0] as Result)
    return [
      i === 0 ? traffic.name : '',
      result.name,
      cpuUsOf(work).toFixed(1),
      value.toFixed(2),
      i === 0 ? '' : error.toFixed(2),
      rateOf(work).toFixed(0),
      String(busyPercentOf(work)),
      cpuUsOf({ ...work, cpuMs: work.loadCpuMs }).toFixed(1),
    ]
  })
}

function costTable(comparisons: readonly Comparison[], names: readonly string[]): string {
  const others = names.slice(1).filter((name) => name !== ownName)
  const gateways = names.filter((name) => name !== ownName && !proxyNames.includes(name))
  const rows = comparisons.map(({ traffic, results }) => {
    const [base, own] = [results[0], results.at(-1)] as [Result, Result]
    const cell = (name: string, format: (result: Result) => string) => {
      const result = results.find((one) => one.name === name)
      return result === undefined ? '–' : format(result)
    }
    const againstOwn = (other: Result) => {
      const { value, error } = multipleOf(own, other)
      return `${value.toFixed(2)} ± ${error.toFixed(2)}`
    }
    return [
      traffic.name,
      `**${multipleOf(own, base).value.toFixed(1)}**`,
      formatInteger(cpuUsOf(sumOf(own.batches))),
      ...others.map((name) => cell(name, (result) => multipleOf(result, base).value.toFixed(1))),
      ...gateways.map((name) => cell(name, againstOwn)),
    ]
  })
  const ratios = gateways.map((name) => `${ownName} ÷ ${name}`)
  return markdownTable([['Traffic', `**${ownName}**`, `${ownName} in µs`, ...others, ...ratios], ...rows])
}

function jwtNote(comparisons: readonly Comparison[]): string[] {
  if (!comparisons.some(({ traffic }) => traffic.hasTokens)) return []
  return [
    'The free editions of nginx, Traefik and Caddy cannot verify a JWT without an extension. In that row, nginx only ' +
      'gives the scale: it passes the same requests on unchecked. The callers share one key pair.',
  ]
}

function floorNote(comparisons: readonly Comparison[]): string[] {
  const below = comparisons.filter(({ results }) => {
    const floor = results.find(({ name }) => name === floorName)
    return floor !== undefined && multipleOf(results.at(-1) as Result, floor).value < 1
  })
  const list = below.map(({ traffic }) => traffic.name).join('; ')
  return list === ''
    ? []
    : [`${ownName} costs less than ${floorName}, which is thus no true floor, with: ${list}.`]
}

function timeTable(comparisons: readonly Comparison[], names: readonly string[]): string[] {
  const order = [ownName, ...names.filter((name) => name !== ownName)]
  const rows = comparisons.flatMap(({ traffic, results, pacedPerS }) => {
    if (pacedPerS === undefined) return []
    const cells = order.map((name) => {
      const tookMs = results.find((one) => one.name === name)?.tookMs
      if (tookMs === undefined) return '–'
      return tookMs.length === 0
        ? 'overloaded'
        : [0.99, 0.999].map((q) => inMs(quantile(tookMs, q))).join(' / ')
    })
    return [
      [traffic.name, formatInteger(pacedPerS), formatInteger(results.at(-1)?.tookMs.length ?? 0), ...cells],
    ]
  })
  if (rows.length === 0) return []
  return [
    `Milliseconds of a request as p99 / p99.9, at half of the peak of ${ownName}:`,
    markdownTable([['Traffic', 'Requests/s', 'Samples', ...order], ...rows]),
  ]
}

function formatInteger(value: number): string {
  return Math.round(value).toLocaleString('en-US')
}
