// Troop or Kong with a Postgres of its own, a route with authentication, and many callers.
import { readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { systemClock } from '../../../src/base/clock.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { processTreeCpuMs, usageOf } from '../../support/usage.ts'
import { install } from '../container/installation.ts'
import { type EmptyPostgres, startEmptyPostgres } from '../everyday/empty-postgres.ts'
import { migrateKong, startKong } from '../everyday/kong-node.ts'
import { type AdminApi, create } from '../everyday/troop.ts'
import { type Auth, addCallers, allowedGroup, methods } from './population.ts'

export interface Setup {
  readonly auth: Auth
  readonly consumers: number
  readonly upstreamPort: number
  /** Kong ignores this and `hasCopy`. */
  readonly limitMb: number
  readonly hasCopy: boolean
}

export interface CpuTimes {
  readonly nodeMs: number
  readonly postgresMs: number
}

export interface Gateway {
  readonly pid: number
  readonly port: number
  readonly copy?: { readonly bytes: number; readonly fillMs: number }
  cpu(): Promise<CpuTimes>
  /** Starts another node, and resolves once that has registered. */
  join?(): Promise<void>
}

const withoutCopy = { cluster: { start_without_postgres: 'never' } }

/** A node that uses less than a tenth of a core for this long has finished starting. */
const idleMs = 300
/** Work that goes on for longer, such as a slow check in the background, is part of the measurement. */
const idleWaitMsMax = 60_000

/** @param bundle  the result of `build` */
export async function startTroop(
  bundle: string,
  setup: Setup,
  releases: AsyncDisposableStack,
): Promise<Gateway> {
  const postgres = await startEmptyPostgres(releases)
  const prepare = async (settings: JsonObject, how = { checkout: bundle }) => {
    const node = await NodeProcess.prepare(postgres.address, settings, how)
    return releases.adopt(node, () => node.remove())
  }
  const installed = await install(bundle, setup.limitMb, releases)
  // This node migrates the database, and leaves before the callers are added.
  const first = await prepare(withoutCopy)
  await first.launch()
  await addRoute(first, setup)
  first.signal('SIGTERM')
  await first.ended()
  await addCallers(postgres.pool, 'troop', setup.auth, setup.consumers)

  const node = await prepare(setup.hasCopy ? {} : withoutCopy, installed)
  const launchMs = systemClock.monotonic()
  await node.launch()
  if (setup.hasCopy) await node.logged(/local copy is complete/)
  const fillMs = systemClock.monotonic() - launchMs
  const gateway = gatewayOf(node, postgres)
  await untilIdle(gateway)
  return {
    ...gateway,
    ...(setup.hasCopy && { copy: { fillMs, bytes: await bytesIn(join(node.dir, 'work', 'copy')) } }),
    async join() {
      const other = await prepare({ ...withoutCopy, filter_keys_max: 0 })
      const launched = other.launch()
      releases.defer(() => launched)
      await Promise.race([launched, other.logged(/"msg":"registered"/)])
    },
  }
}

export async function startKongGateway(
  program: string,
  setup: Setup,
  releases: AsyncDisposableStack,
): Promise<Gateway> {
  const postgres = await startEmptyPostgres(releases)
  const kong = { program, postgres: postgres.address }
  await migrateKong(kong)
  {
    // A running Kong applies changes some seconds later, so another node writes them.
    await using configuring = new AsyncDisposableStack()
    await addRoute(await startKong(kong, configuring), setup)
  }
  await addCallers(postgres.pool, 'kong', setup.auth, setup.consumers)
  const gateway = gatewayOf(await startKong(kong, releases), postgres)
  await untilIdle(gateway)
  return gateway
}

async function addRoute(node: AdminApi, { auth, upstreamPort: port }: Setup): Promise<void> {
  await create(node, '/services', { name: 'shop', host: '127.0.0.1', port })
  await create(node, '/services/shop/routes', { paths: ['/'] })
  await create(node, '/services/shop/plugins', { name: auth, config: methods[auth].config })
  await create(node, '/services/shop/plugins', { name: 'acl', config: { allow: [allowedGroup] } })
}

function gatewayOf({ pid, proxy }: Pick<NodeProcess, 'pid' | 'proxy'>, postgres: EmptyPostgres): Gateway {
  return {
    pid,
    port: Number(new URL(proxy).port),
    // Unlike `threadsCpuMs`, `usageOf` includes threads that have ended.
    cpu: async () => ({
      nodeMs: (await usageOf(pid)).cpuMs,
      postgresMs: await processTreeCpuMs(postgres.pid),
    }),
  }
}

async function untilIdle({ cpu }: Gateway): Promise<void> {
  for (let waitedMs = 0; waitedMs < idleWaitMsMax; waitedMs += idleMs) {
    const before = await cpu()
    await systemClock.sleep(idleMs)
    if ((await cpu()).nodeMs - before.nodeMs < idleMs / 10) return
  }
}

async function bytesIn(dir: string): Promise<number> {
  const names = await readdir(dir)
  const files = await Promise.all(names.map((name) => stat(join(dir, name))))
  return files.reduce((sum, { size }) => sum + size, 0)
}
