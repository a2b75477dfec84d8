// OpenTelemetry's SDK for Python as client and as service, and its decoder of OTLP.
import { join } from 'node:path'
import { expect } from 'chai'
import { OtlpReceiver } from '../support/plugins/otlp-receiver.ts'
import { RoutePlugin } from '../support/plugins/route-plugin.ts'
import { requirePython } from '../support/programs/python.ts'
import { runProgram } from '../support/programs/run-program.ts'

const program = join(import.meta.dirname, 'programs', 'otel_client.py')

describe("OpenTelemetry's libraries for Python", () => {
  let python: string
  let plugin: RoutePlugin
  let receiver: OtlpReceiver

  before(async function () {
    python = requirePython(this, 'opentelemetry.proto, opentelemetry.sdk.version')
    plugin = await RoutePlugin.start('opentelemetry')
    receiver = await new OtlpReceiver().start()
  })
  after(async () => {
    await plugin?.stop()
    await receiver?.stop()
  })

  const run = async (...words: string[]) => JSON.parse(await runProgram(python, program, ...words))

  it('see their trace continued by the gateway, in spans without unknown fields', async () => {
    const { gateway, upstream } = plugin
    const service = gateway.add('services', { host: '127.0.0.1', port: upstream.port }).id as string
    const routeId = gateway.add('routes', { paths: ['/orders'], service }).id as string
    const queue = { max_batch_size: 2 }
    const { config } = await plugin.configure({ traces_endpoint: receiver.endpoint, queue })
    gateway.add('plugins', { name: 'opentelemetry', enabled: true, route: routeId, config: config ?? null })
    const ids = await run('call', `http://127.0.0.1:${gateway.port}/orders/7`)
    await receiver.waitFor(ids.client.trace, 2)
    const [server, attempt] = await run('decode', receiver.batches[0]?.body.toString('hex') ?? '')
    expect(server).include({ trace: ids.client.trace, parent: ids.client.span, kind: 'SPAN_KIND_SERVER' })
    expect(server).include({ name: 'GET /orders', 'service.name': 'kong', 'http.response.status_code': 200 })
    expect(attempt).include({ ...ids.service, parent: server.span, kind: 'SPAN_KIND_CLIENT' })
  })
})
