// Reads the current stack of a thread from a short CPU profile.
import { sourceLocations } from '../../base/source-locations.ts'

/** The used part of V8's format. */
interface Profile {
  readonly nodes: readonly {
    readonly id: number
    readonly children?: readonly number[]
    readonly callFrame: { readonly functionName: string; readonly url: string; readonly lineNumber: number }
    readonly positionTicks?: readonly { readonly line: number; readonly ticks: number }[]
  }[]
  readonly samples: readonly number[]
}

/** Outer frames belong to Troop itself. */
const framesMax = 8

/** Function, file and line, innermost first, without Node's own frames. */
export function stackOf(profile: string): readonly string[] {
  const { nodes, samples } = JSON.parse(profile) as Profile
  const parents = new Map(nodes.flatMap((node) => (node.children ?? []).map((id) => [id, node] as const)))
  const frames: string[] = []
  let node = nodes.find(({ id }) => id === samples.at(-1))
  for (; node && frames.length < framesMax; node = parents.get(node.id)) {
    const { functionName, url, lineNumber } = node.callFrame
    if (url === '' || url.startsWith('node:')) continue
    // The line with most samples, since `lineNumber` is where the function starts.
    const busiest = [...(node.positionTicks ?? [])].sort((a, b) => b.ticks - a.ticks)[0]
    const location = sourceLocations.of(fileOf(url), busiest?.line ?? lineNumber + 1)
    frames.push(`${functionName || 'anonymous'} (${location})`)
  }
  return frames
}

/** Removes the version that plugins/api/module-hooks.ts adds. */
function fileOf(url: string): string {
  return url.split('?', 1)[0] as string
}
