import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { seriesMetrics } from '../../../../src/plugins/shipped/prometheus/metrics.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { ModelSetup, route } from '../../../support/proxy/models.ts'
import { ask } from '../../../support/proxy/raw-http.ts'

describe('prometheus', () => {
  let upstream: Upstream
  let gateway: TestGateway
  let setup: ModelSetup

  beforeEach(async () => {
    upstream = await new Upstream().start()
    gateway = await new TestGateway().start()
    setup = new ModelSetup(route, gateway, upstream)
    setup.configure('recorder', {})
  })
  afterEach(async () => {
    await gateway.stop()
    await upstream.stop()
  })

  const call = (...headers: string[]) => ask(gateway.port, '/', { headers: ['Host', 'test', ...headers] })
  /** Returns each series as `name label label …`, with its sum. */
  const series = () =>
    Object.fromEntries(
      seriesMetrics.flatMap((metric) =>
        gateway.series
          .read(metric)
          .map(({ labels, numbers }) => [
            [metric.name.replace('kong_', ''), ...labels.slice(2)].join(' ').trim(),
            metric.bounds ? numbers.slice(0, -1).reduce((sum, count) => sum + count) : numbers[0],
          ]),
      ),
    )
  const add = (config: JsonObject) => setup.add('prometheus', config)

  it('counts nothing by default', async () => {
    await add({})
    await call()
    await gateway.record()
    expect(series()).deep.equal({})
  })

  it('counts statuses by their source, and by consumer if that is configured', async () => {
    setup.addKey(setup.addConsumer('bob'), 'secret')
    await setup.add('key-auth')
    await add({ status_code_metrics: true, per_consumer: true })
    await call('apikey', 'secret')
    await call('apikey', 'secret')
    await call()
    await gateway.record(3)
    expect(series()).deep.equal({
      'http_requests_total 200 service default bob': 2,
      'http_requests_total 401 kong default': 1,
    })
  })

  it('counts bytes and latencies, and upstream latency only if the service was called', async () => {
    await add({ bandwidth_metrics: true, latency_metrics: true })
    await call()
    await setup.add('key-auth')
    await call()
    const records = [await gateway.record(1), await gateway.record(2)]
    const size = (message: string) =>
      records.reduce((sum, record) => sum + Number((record[message] as JsonObject).size), 0)
    expect(series()).deep.equal({
      'bandwidth_bytes ingress default': size('request'),
      'bandwidth_bytes egress default': size('response'),
      'kong_latency_ms default': 2,
      'upstream_latency_ms default': 1,
      'request_latency_ms default': 2,
    })
  })
})
