// Draws the CPU time of a request as bars, in SVG. The picture has its own white background, since an image
// cannot know the colours of the page around it.
import { ownName } from './contenders.ts'
import { type Comparison, multipleOf, type Result } from './costs.ts'
import { peers } from './peers.ts'

interface Group {
  readonly label: string
  readonly bars: readonly { readonly name: string; readonly multiple: number }[]
}

/**
 * Troop alone has a colour. Each bar has its name beside it, so that no bar has to be identified by its
 * shade.
 */
const colours = { own: '#0969da', other: '#8c959f', text: '#1f2328', line: '#d0d7de' }
const shown = [ownName, peers.kong.name, peers.haproxy.name, peers.traefik.name, peers.caddy.name]

// All lengths are in pixels.
const width = 680
const margin = 16
const top = 56
const barsLeft = 236
const barsWidth = 390
const barStep = 14
const groupGap = 12

export function chartOf(comparisons: readonly Comparison[]): string {
  const base = comparisons[0]?.results[0]?.name
  const groups = comparisons.map(groupOf)
  const unit = barsWidth / Math.max(1, ...groups.flatMap(({ bars }) => bars.map(({ multiple }) => multiple)))
  const title = `CPU time of a request, as a multiple of ${base}'s. Shorter is better.`
  const note = comparisons.some(({ traffic }) => traffic.hasTokens) ? jwtNote : ''
  const yOf = (i: number) => groups.slice(0, i).reduce((y, group) => y + heightOf(group), top)
  const bottom = yOf(groups.length)
  const height = bottom + (note ? 2 : 1) * margin
  const baseX = Math.round(barsLeft + unit)
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" role="img" aria-labelledby="title desc" font-family="system-ui, sans-serif" font-size="12" fill="${colours.text}">
<title id="title">${title}</title>
<desc id="desc">${[...groups.map(altTextOf), note].join(' ').trim()}</desc>
<rect width="${width}" height="${height}" rx="6" fill="#fff"/>
<text x="${margin}" y="26" font-size="14" font-weight="bold">${title}</text>
<text x="${baseX}" y="${top - 7}" text-anchor="middle">${base} = 1</text>
<path d="M${baseX} ${top - 3}V${bottom}" stroke="${colours.text}" stroke-dasharray="2 2"/>
${groups.map((group, i) => drawGroup(group, yOf(i), unit)).join('\n')}
<text x="${margin}" y="${bottom + margin}">${note}</text>
</svg>
`
}

const jwtNote =
  'Traefik, Caddy and nginx need an extension to verify a JWT. In that row, nginx checks nothing.'

function groupOf({ traffic, results }: Comparison): Group {
  const bars = shown
    .flatMap((name) => results.filter((result) => result.name === name))
    .map((result) => ({ name: result.name, multiple: multipleOf(result, results[0] as Result).value }))
  return { label: traffic.name, bars }
}

function heightOf({ bars }: Group): number {
  return bars.length * barStep + groupGap
}

function altTextOf({ label, bars }: Group): string {
  return `${label}: ${bars.map(({ name, multiple }) => `${name} ${multiple.toFixed(1)}`).join(', ')}.`
}

/** Each number is placed to the right of the baseline marker, which would otherwise cross it. */
function drawGroup({ label, bars }: Group, y: number, unit: number): string {
  const drawn = bars.map(({ name, multiple }, i) => {
    const isOwn = name === ownName
    const barY = y + groupGap / 2 + i * barStep + 1
    const figureX = Math.round(barsLeft + Math.max(multiple, 1) * unit + 5)
    return [
      `<g${isOwn ? ' font-weight="bold"' : ''}>`,
      `<text x="${barsLeft - 6}" y="${barY + 10}" text-anchor="end">${name}</text>`,
      `<rect x="${barsLeft}" y="${barY}" width="${Math.round(multiple * unit)}" height="11" fill="${isOwn ? colours.own : colours.other}"/>`,
      `<text x="${figureX}" y="${barY + 10}">${multiple.toFixed(1)}</text></g>`,
    ].join('')
  })
  return [
    `<path d="M${margin} ${y + 0.5}H${width - margin}" stroke="${colours.line}"/>`,
    `<text x="${margin}" y="${y + groupGap / 2 + 11}">${label}</text>`,
    ...drawn,
  ].join('\n')
}
