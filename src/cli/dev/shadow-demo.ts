// Shows a shadow run (a test of a plan against live requests) that finds a bad change: a new route lets
// requests bypass key-auth.

import { CleanupStack } from '../../base/cleanup-stack.ts'
import { systemClock } from '../../base/clock.ts'
import { systemRandom } from '../../base/random.ts'
import { configurationReport } from '../../reports/configuration-change.ts'
import { shadowLines } from '../../reports/shadow-messages.ts'
import type { DemoCluster } from './demo.ts'
import { startEcho } from './echo.ts'

/** The tag of the entities. Their routes match only requests with this `User-Agent`. */
const tag = 'troop-shadow-demo'
const entities = ['routes/troop-demo-orders', 'services/troop-demo-orders', 'consumers/troop-demo-client']
const pauseMs = 20

export async function shadowDemo({ print, findNode, callAdmin }: DemoCluster): Promise<void> {
  const { admin, proxy } = findNode()
  const echo = await startEcho(0)
  const key = systemRandom.hex(16)
  const serviceAt = (name: string, path: string) => ({
    name,
    url: echo.url,
    routes: [{ name, paths: [path], methods: ['GET'], headers: { 'user-agent': [tag] } }],
  })
  const send = (path: string, services: object[], shadow_ms?: number) => {
    const consumers = [{ username: 'troop-demo-client', keyauth_credentials: [{ key }] }]
    const files = [
      { name: 'kong.yml', text: JSON.stringify({ _format_version: '3.0', services, consumers }) },
    ]
    return callAdmin(admin, path, { body: { files, tags: [tag], shadow_ms } })
  }
  const orders = { ...serviceAt('troop-demo-orders', '/orders'), plugins: [{ name: 'key-auth' }] }
  const resources = new CleanupStack()
  try {
    resources.use('service', echo)
    await send('/config/apply', [orders])
    for (const path of entities.toReversed())
      resources.defer(path, async () => void (await callAdmin(admin, `/${path}`, { method: 'DELETE' })))
    resources.use('client', startClient(proxy, key))
    print('A client calls /orders/7 and /orders/7/items, which require a key.')
    print('A change adds a public service with the path ~/\\w+/\\d+/items. The nodes test it, as with')
    print('  troop config apply kong.yml --shadow 2s --dry-run')
    const reply = await send(
      '/config/plan',
      [orders, serviceAt('troop-demo-public', '~/\\w+/\\d+/items')],
      2000,
    )
    const { shadow } = configurationReport.required({ shadow: true }).parse(reply.body)
    for (const line of shadowLines(shadow, (name) => name)) print(line)
    print('The change was not applied, so no request got past key-auth.')
  } finally {
    await resources.release()
  }
}

function startClient(proxy: string, key: string): { stop(): void } {
  const stopping = new AbortController()
  const request = { headers: { 'user-agent': tag, apikey: key }, redirect: 'manual' } as const
  const run = async () => {
    for (let i = 0; !stopping.signal.aborted; i++) {
      await (await fetch(`${proxy}/orders/7${i % 2 === 0 ? '' : '/items'}`, request)).text()
      await systemClock.sleep(pauseMs)
    }
  }
  // If the client fails, the report shows that requests are missing.
  run().catch(() => undefined)
  return { stop: () => stopping.abort() }
}
