import { expect } from 'chai'
import { loadConfig } from '../../../src/settings/config.ts'
import {
  cacheShare,
  copyQueueBytes,
  pressureThresholds,
  semiSpaceMb,
} from '../../../src/settings/memory-plan.ts'

const mb = 2 ** 20

describe('the settings under a memory limit', () => {
  const load = (limitMb: number, variables: Record<string, string> = {}) =>
    loadConfig({
      env: { TROOP_POSTGRES_HOST: 'db.test', ...variables },
      openFilesMax: undefined,
      memoryLimitBytes: limitMb * mb,
    })

  async function sizesIn(limitMb: number, variables: Record<string, string>) {
    const { config } = await load(limitMb, variables)
    return [config.memory_cache_size, config['proxy.response_cache_size'], config['proxy.connections_max']]
  }

  const warningsIn = async (...args: Parameters<typeof load>) =>
    (await load(...args)).warnings.map(({ property, reason }) => `${property}: ${reason}`)

  it('keep the released defaults without a limit', async () => {
    expect(await sizesIn(Infinity, {})).to.deep.equal([128, 128, 16_384])
    expect(semiSpaceMb(Infinity)).to.equal(8)
    expect([cacheShare(Infinity), copyQueueBytes(Infinity)]).to.deep.equal([1, 256 * mb])
  })

  it('have one worker, small caches and the full connection limit in 256 MB', async () => {
    expect((await load(256)).config.workers).to.equal(1)
    expect(await sizesIn(256, {})).to.deep.equal([10, 10, 16_384])
    expect(semiSpaceMb(256 * mb)).to.equal(4)
    expect([cacheShare(256 * mb), copyQueueBytes(256 * mb)]).to.deep.equal([10 / 128, 64 * mb])
  })

  it('leave memory for the program beyond the thresholds of the budget', () => {
    const thresholdsMb = (limitMb: number) =>
      Object.values(pressureThresholds(limitMb * mb)).map((bytes) => Math.round(bytes / mb))
    expect(thresholdsMb(256)).to.deep.equal([168, 196, 206, 216, 226, 240, 248])
    expect(thresholdsMb(512)).to.deep.equal([408, 446, 459, 472, 482, 496, 504])
  })

  it('fit by default from 256 MB on, with the most workers that a machine could get', async () => {
    for (let limitMb = 256; limitMb < 4096; limitMb += 17) {
      const TROOP_WORKERS = String(Math.floor(limitMb / 170))
      expect(await warningsIn(limitMb, { TROOP_WORKERS }), `${limitMb} MB`).to.deep.equal([])
    }
  })

  it("use the user's values, and warn if these cannot fit", async () => {
    const own = { TROOP_WORKERS: '2', TROOP_MEMORY_CACHE_SIZE: '128', TROOP_PROXY_CONNECTIONS_MAX: '9000' }
    expect(await sizesIn(256, own)).to.deep.equal([128, 10, 9000])
    expect(await warningsIn(256, own)).to.deep.equal([
      'workers: memory is limited to 256 MB, but a busy node can use 400: 120 for the node, 110 for workers, ' +
        '128 for memory_cache_size, 10 for proxy.response_cache_size, 32 for proxy.body_budget',
    ])
  })

  it('count the embedded Postgres', async () => {
    const { warnings } = await loadConfig({ env: {}, openFilesMax: undefined, memoryLimitBytes: 240 * mb })
    expect(warnings.map(({ reason }) => reason).join()).to.include('40 for the embedded Postgres')
  })
})
