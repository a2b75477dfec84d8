// A process of light followers (minimal data planes, see light-follower.ts). Its arguments are a
// configuration file and their number. It reports `loaded`, starts all of them at the next message, and then
// reports `started`.
import { once } from 'node:events'
import { CleanupStack } from '../../../src/base/cleanup-stack.ts'
import { systemClock } from '../../../src/base/clock.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { parseLinkSources, readLinkSources } from '../../../src/node/host/link-trust.ts'
import { loadConfig } from '../../../src/settings/config.ts'
import { startLightFollower } from './light-follower.ts'

const [path, count] = process.argv.slice(2)
const { config } = await loadConfig({ path })
const { trust } = await parseLinkSources(await readLinkSources(config))
const services = { clock: systemClock, random: systemRandom, logger: silentLogger }
process.once('disconnect', () => process.exit())

process.send?.('loaded')
await once(process, 'message')
await Promise.all(
  Array.from({ length: Number(count) }, () =>
    startLightFollower(config, trust, services, new CleanupStack()),
  ),
)
process.send?.('started')
