// The CPU time of an idle node and of a write, for versions that run side by side, and for bare processes
// that do only the I/O. README.md describes the method.
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { systemClock } from '../../../src/base/clock.ts'
import { portOf, ThreadRpc } from '../../../src/base/threads/thread-rpc.ts'
import { inMs, mean, median, table } from '../../support/measure.ts'
import type { DatastoreAddress, NodeProcess } from '../../support/node/node-process.ts'
import { threadsCpuMs } from '../../support/usage.ts'
import type { BareNode } from './bare-node.ts'
import { type CostsPlan, pauseMs, warmUps } from './costs.ts'
import { type Stage, type Version, withStage } from './stage.ts'

interface Contender {
  readonly name: string
  /** The processes of all nodes but the one that writes. */
  readonly pids: readonly number[]
  write(): Promise<void>
}

/** V8 compacts each heap once in a node's second minute. The median of the rounds leaves that out. */
const rounds = 3
/** The work of a bare process does not depend on the number of others. */
const bareNodesMax = 8
/** After the last write of a turn, so that commits in the background are counted. */
const tailMs = 500

/** @throws if the nodes cannot start, or a write fails */
export function compareCpu(versions: readonly Version[], size: number, plan: CostsPlan): Promise<string> {
  return withStages(versions, size, async (stages) => {
    const real = await Promise.all(stages.map((stage, i) => start((versions[i] as Version).name, stage)))
    const { host, port, user, password, database } = (stages[0] as Stage).database
    await using floor = await startFloor(Math.min(size, bareNodesMax), {
      host,
      port,
      user,
      password,
      database,
    })
    const contenders = [...real, floor]
    for (const contender of contenders) await writeInTurn(contender, warmUps)
    await systemClock.sleep(plan.settleMs)
    const results: Awaited<ReturnType<typeof measureRound>>[] = []
    for (let i = 0; i < rounds; i++) results.push(await measureRound(contenders, plan))
    const rows = contenders.map(({ name }, i) => [
      name,
      ...cellsOf(results.map(({ idle }) => idle[i] as number)),
      ...cellsOf(results.map(({ write }) => write[i] as number)),
    ])
    const head = ['version', 'idle ms/s', 'rounds', 'write ms', 'rounds']
    return `CPU time of each of ${size} nodes but the writing one\n\n${table([head, ...rows])}`
  })
}

function withStages<T>(
  [version, ...others]: readonly Version[],
  size: number,
  work: (stages: readonly Stage[]) => Promise<T>,
): Promise<T> {
  if (!version) return work([])
  return withStage({ size, how: version.how }, (stage) =>
    withStages(others, size, (stages) => work([stage, ...stages])),
  )
}

async function start(name: string, stage: Stage): Promise<Contender> {
  const [failure] = (await stage.fill()).failures
  if (failure) throw new Error(`a node of ${name} cannot start: ${failure}`)
  if (!(await stage.formed())) throw new Error(`the nodes of ${name} do not all list each other as alive`)
  await stage.createService()
  const [writer, ...others] = stage.serving
  let routes = 0
  return {
    name,
    pids: others.map(({ pid }) => pid),
    async write() {
      const route = { paths: [`/route-${routes++}`] }
      const { status } = await stage.write(writer as NodeProcess, 'POST', '/services/shop/routes', route)
      if (status !== 201) throw new Error(`a write through ${name} got status ${status}`)
    },
  }
}

async function startFloor(size: number, datastore: DatastoreAddress): Promise<Contender & AsyncDisposable> {
  await using cleanup = new AsyncDisposableStack()
  const dir = await mkdtemp(join(tmpdir(), 'troop-floor-'))
  cleanup.defer(() => rm(dir, { recursive: true }))
  const nodes: { pid: number; rpc: ThreadRpc<BareNode> }[] = []
  const ports: number[] = []
  for (let i = 0; i < size; i++) {
    const child = fork(
      join(import.meta.dirname, 'bare-node.ts'),
      [JSON.stringify(datastore), join(dir, `${i}`)],
      { serialization: 'advanced' },
    )
    cleanup.defer(() => void child.kill('SIGKILL'))
    const rpc = await connectTo(child)
    ports.push(await rpc.call('start', ports))
    nodes.push({ pid: child.pid as number, rpc })
  }
  const [writer, ...others] = nodes
  const started = cleanup.move()
  return {
    name: 'floor',
    pids: others.map(({ pid }) => pid),
    write: async () => writer?.rpc.call('write'),
    [Symbol.asyncDispose]: () => started.disposeAsync(),
  }
}

async function connectTo(child: ChildProcess): Promise<ThreadRpc<BareNode>> {
  const rpc = new ThreadRpc<BareNode>(portOf(child), {}, ({ message }) => new Error(message))
  const ended = once(child, 'exit').then(([code]) => new Error(`a bare node has ended with code ${code}`))
  void ended.then((error) => rpc.abort(error))
  const first = await Promise.race([once(child, 'message'), ended])
  if (first instanceof Error) throw first
  return rpc
}

/** Returns a figure for each contender. All are idle together, and then they write one after the other. */
async function measureRound(contenders: readonly Contender[], { idleMs, writes }: CostsPlan) {
  const rest = () => systemClock.sleep(idleMs / 2)
  const rests = await Promise.all(contenders.map((contender) => measure(contender, rest)))
  const idle = rests.map(({ cpuMs, seconds }) => cpuMs / seconds)
  const count = Math.ceil(writes / 2)
  const write: number[] = []
  for (const [i, contender] of contenders.entries()) {
    const { cpuMs, seconds } = await measure(contender, () => writeInTurn(contender, count))
    write.push((cpuMs - (idle[i] as number) * seconds) / count)
  }
  return { idle, write }
}

async function measure({ pids }: Contender, work: () => Promise<void>) {
  const read = async () => mean(await Promise.all(pids.map((pid) => threadsCpuMs(pid))))
  const [beforeMs, beganMs] = [await read(), systemClock.monotonic()]
  await work()
  return { cpuMs: (await read()) - beforeMs, seconds: (systemClock.monotonic() - beganMs) / 1000 }
}

async function writeInTurn(contender: Contender, count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    await contender.write()
    await systemClock.sleep(pauseMs)
  }
  await systemClock.sleep(tailMs)
}

function cellsOf(values: readonly number[]): string[] {
  return [inMs(median(values)), values.map(inMs).join(' ')]
}
