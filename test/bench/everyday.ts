// What everyday traffic costs a node with one worker, beside nginx, HAProxy, Traefik and Caddy: TLS, HTTP/2,
// a browser's headers, 2 kB of JSON, metrics and a log. README.md in this folder describes the method and the
// options.
import { join, resolve } from 'node:path'
import { markdownTable } from '../support/measure.ts'
import { findProgram } from '../support/programs/program.ts'
import { root } from '../support/sources.ts'
import type { BenchOptions } from './bench.ts'
import { type BusyShare, busyNote } from './everyday/busy-note.ts'
import { type Field, nameOf } from './everyday/contenders.ts'
import { compareCosts, costColumns, type Plan } from './everyday/costs.ts'
import { type Peer, peers } from './everyday/peers.ts'
import { profileWorker } from './everyday/profile.ts'
import { type SplitStage, setSplitStage } from './everyday/stage.ts'
import { type Traffic, trafficOf, traffics } from './everyday/traffic.ts'

const plans = {
  toy: { starts: 1, warmUps: 0, batches: 2, pacedRounds: 1 },
  quick: { starts: 1, warmUps: 20_000, batches: 6, pacedRounds: 0 },
  full: { starts: 3, warmUps: 20_000, batches: 3, pacedRounds: 3 },
} satisfies Record<string, Plan>

export async function bench(options: BenchOptions): Promise<string> {
  const nginx = findProgram('nginx')
  if (nginx === undefined) return 'needs nginx: nothing was measured'
  const chosen = options.only?.map(trafficOf) ?? traffics
  const plan = options.toy ? plans.toy : options.quick ? plans.quick : plans.full
  await using releases = new AsyncDisposableStack()
  const stage = await setSplitStage(nginx, releases)
  const result =
    options.profile === undefined
      ? await compare(stage, chosen, plan, options)
      : await profile(stage, chosen, plan, options.profile)
  return `${stage.cores.machine}\n\n${result}`
}

async function compare(stage: SplitStage, chosen: readonly Traffic[], plan: Plan, options: BenchOptions) {
  const field = fieldOf(options)
  const base = field.peers[0]?.name ?? nameOf(field.checkouts[0] as string)
  const rows = [costColumns(base)]
  const shares: BusyShare[] = []
  for (const traffic of chosen) {
    const compared = await compareCosts(stage, field, traffic, planFor(traffic, plan))
    options.report?.(compared.rows.map((row) => row.join('  ')).join('\n'))
    rows.push(...compared.rows)
    shares.push(...compared.shares)
  }
  return `${markdownTable(rows)}\n\n${busyNote(shares, base)}`
}

async function profile(stage: SplitStage, chosen: readonly Traffic[], plan: Plan, dir: string) {
  const tables: string[] = []
  for (const traffic of chosen) {
    const path = join(resolve(dir), `${traffic.id}.cpuprofile`)
    const { warmUps } = planFor(traffic, plan)
    tables.push(await profileWorker(stage, { traffic, path, warmUps, requests: Math.max(warmUps, 1) }))
  }
  return tables.join('\n\n')
}

/**
 * A handshake takes as long as ten other requests, and most of that time passes in OpenSSL, which needs no
 * warming up.
 */
function planFor({ isClosing }: Traffic, plan: Plan): Plan {
  return isClosing ? { ...plan, warmUps: plan.warmUps / 5 } : plan
}

function fieldOf({ peers: names = Object.keys(peers), against = [] }: BenchOptions): Field {
  const installed = names.flatMap((name) => {
    if (name === 'none') return []
    if (!(name in peers))
      throw new Error(`--peers: expected ${Object.keys(peers).join(', ')} or none, got "${name}"`)
    const program = findProgram(name)
    return program === undefined ? [] : [{ name: name as Peer, program }]
  })
  return { peers: installed, checkouts: [...against.map((checkout) => resolve(checkout)), root] }
}
