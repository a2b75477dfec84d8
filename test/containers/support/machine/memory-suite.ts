// How a node must account for memory under cgroup v2, whichever program has created its control group.
import { expect } from 'chai'
import { retryUntil } from '../../../support/wait.ts'
import { type GuestNode, pause } from './guest-node.ts'

export interface LimitedNode {
  /** Returns the node, which is idle and limited to `limitMb`. */
  node(): GuestNode
  /** Returns the command that changes the limit of the running node. */
  limitCommand(mb: number): string
}

export const limitMb = 256

/** For the data disk. Both plans are large enough to run as jobs, and the second exceeds the limit. */
export const memorySuiteFiles = { 'small-plan.json': planOf(500), 'large-plan.json': planOf(30_000) }

const mb = 2 ** 20
const toleranceMb = 10

/** How long the node's figures may lag behind the kernel's. This is measured on the guest's clock. */
const lagMsMax = 5000

/** Less than the heap that a job is allowed when it starts, so the container is full before V8 aborts it. */
const jobGrowthMb = 50

/** A worker admits 64 open requests even if the budget is exhausted. */
const openRequests = 100

const ballast = '/dev/shm/ballast'

/** Adds its tests to the caller's suite, since mocha would run a nested suite after the node has stopped. */
export function memorySuite({ node, limitCommand }: LimitedNode): void {
  const run = (script: string) => node().guest.run(script)
  const metricMb = async (name: string) => (await node().metric(name)) / mb

  afterEach(() => run(`rm -f ${ballast} /data/large-file`))

  /** Returns the first result that is accepted, or the last one after `lagMsMax`. */
  async function soon<T>(ask: () => Promise<T>, isAccepted: (result: T) => boolean): Promise<T> {
    const deadline = (await node().guest.uptimeMs()) + lagMsMax
    const askInTime = async () => ({
      isLate: (await node().guest.uptimeMs()) > deadline,
      result: await ask(),
    })
    return (await retryUntil(askInTime, ({ isLate, result }) => isLate || isAccepted(result), { pause }))
      .result
  }

  async function expectAgreement(): Promise<void> {
    const { budgetMb, kernelMb } = await soon(
      async () => ({
        budgetMb: await metricMb('troop_memory_budget_used_bytes'),
        kernelMb: await node().unreclaimableMb(),
      }),
      ({ budgetMb, kernelMb }) => Math.abs(budgetMb - kernelMb) <= toleranceMb,
    )
    console.log(
      `        the budget counts ${budgetMb.toFixed(1)} MB, and the kernel ${kernelMb.toFixed(1)} MB`,
    )
    expect(budgetMb).to.be.closeTo(kernelMb, toleranceMb)
  }

  it('counts the memory that memory.stat reports as unreclaimable', expectAgreement)

  it('counts a file of 30 MB on a tmpfs', async () => {
    await node().runInGroup(`fallocate --length 30M ${ballast}`)
    expect((await node().counters('memory.stat')).shmem).to.be.at.least(30 * mb)
    await expectAgreement()
  })

  it('adjusts its budget within seconds when the limit is raised and lowered', async () => {
    const budgetMb = () => metricMb('troop_memory_budget_bytes')
    const initialMb = await budgetMb()
    expect(initialMb).to.be.within(limitMb / 2, limitMb)
    await run(limitCommand(2 * limitMb))
    const raisedMb = await soon(budgetMb, (value) => value !== initialMb)
    await run(limitCommand(limitMb))
    expect(raisedMb).to.be.within(limitMb, 2 * limitMb)
    expect(await soon(budgetMb, (value) => value === initialMb)).to.equal(initialMb)
  })

  it('rejects no request while the page cache fills the rest of the limit', async () => {
    await run(`truncate --size ${limitMb}M /data/large-file`)
    await node().runInGroup('dd if=/data/large-file of=/dev/null bs=1M')
    expect(Number(await run(`cat ${node().group}/memory.current`)) / mb).to.be.above(0.95 * limitMb)
    expect(await node().holdRequests(openRequests)).to.deep.equal(Array(openRequests).fill(200))
    expect(await metricMb('troop_memory_budget_used_bytes')).to.be.below(
      await metricMb('troop_memory_budget_bytes'),
    )
  })

  it('aborts an admin job that outgrows the limit with a 503, before the kernel kills the whole group', async () => {
    // Kubernetes sets this for every container.
    await run(`echo 1 > ${node().group}/memory.oom.group; dmesg --clear`)
    const plan = node().post('/config/plan', '/data/large-plan.json')
    const early = await Promise.race([node().jobStarted(), plan])
    expect(early, 'a response before the job has started').to.equal(undefined)
    // The file stands in for traffic that arrives during the job, which the emulator is too slow to carry.
    const ballastMb = Math.floor(limitMb - jobGrowthMb - (await node().unreclaimableMb()))
    if (ballastMb > 0) await node().runInGroup(`fallocate --length ${ballastMb}M ${ballast}`)
    const { status, body } = await plan
    expect(await run('dmesg | grep "Killed process" || true')).to.equal('')
    expect(status, body).to.equal(503)
    expect(body).to.include('the job ran out of memory')
    expect(await node().counters('memory.events')).to.include({ oom_kill: 0 })
    expect(await node().call('/orders')).to.deep.equal([200])
  })

  it('runs an admin job that fits within the memory limit', async () => {
    const { status, body } = await node().post('/config/plan', '/data/small-plan.json')
    expect(status, body).to.equal(200)
    expect(JSON.parse(body)).to.include({ outcome: 'planned', create: 1000 })
  })
}

/** Returns a request for `/config/plan` with this many services, each with a route. */
function planOf(count: number): string {
  const services = Array.from({ length: count }, (_, i) => ({
    name: `s${i}`,
    host: 'planned.test',
    routes: [{ name: `r${i}`, paths: [`/r${i}`] }],
  }))
  const text = JSON.stringify({ _format_version: '3.0', services })
  return JSON.stringify({ files: [{ name: 'kong.json', text }] })
}
