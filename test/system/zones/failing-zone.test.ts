// A node whose same-zone servers begin to return 503 or to hang, without health checks.
import { expect } from 'chai'
import { Upstream } from '../../../src/testing/upstream.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { until } from '../../support/wait.ts'

describe('a node whose zone fails without health checks', () => {
  let group: NodeGroup
  let node: NodeProcess
  let near: Upstream
  let far: Upstream

  before(async () => {
    group = await NodeGroup.make()
    near = await new Upstream().start()
    far = await new Upstream().start()
    far.answer = (_, response) => void response.end('far')
    node = await group.start({ workers: 4, zone: 'ams' })
    await node.askGateway('PUT', '/upstreams/pool', { tags: ['prefer-same-zone'] })
    for (const [zone, { url }] of Object.entries({ ams: near, fra: far }))
      await node.askGateway('POST', '/upstreams/pool/targets', {
        target: new URL(url).host,
        tags: [`zone:${zone}`],
      })
    await node.askGateway('PUT', '/services/shop', { host: 'pool', read_timeout: 1000 })
    await node.askGateway('PUT', '/services/shop/routes/shop', { paths: ['/'] })
  })
  after(async () => {
    await group?.remove()
    await Promise.all([near?.stop(), far?.stop()])
  })

  /** Returns how many of 40 POSTs the local or the remote zone has served. */
  async function servedBy(side: string): Promise<number> {
    const answers = await Promise.all(Array.from({ length: 40 }, () => node.call('/', { method: 'POST' })))
    return answers.filter(({ text }) => text === side).length
  }

  const faults: Record<string, Upstream['answer']> = {
    'answers 503': (_, response) => void response.writeHead(503).end(),
    hangs: () => undefined,
  }
  for (const [fault, answer] of Object.entries(faults))
    it(`sends its requests to the other zone while its own zone ${fault}, and returns to it afterwards`, async () => {
      near.answer = answer
      await until(async () => (await servedBy('far')) >= 38)
      near.answer = (_, response) => void response.end('near')
      await until(async () => (await servedBy('near')) === 40)
    })

  it('reports a zone without targets and a misspelt tag', async () => {
    await node.askGateway('PUT', '/upstreams/distant', { tags: ['prefer-same-zone'] })
    await node.askGateway('POST', '/upstreams/distant/targets', {
      target: new URL(far.url).host,
      tags: ['zone:asm'],
    })
    const { body } = await node.askGateway('GET', '/cluster/problems')
    expect(body.data.map(({ name, reason }: Record<string, string>) => `${name}: ${reason}`)).match(
      /^distant: a target has the tag zone:asm.*distant: no target is in zone ams/,
    )
    const { headers } = await node.askGateway('PUT', '/upstreams/distant', { tags: ['prefer-same-zones'] })
    expect(headers.get('x-troop-warning')).include('did you mean prefer-same-zone?')
    expect((await node.askGateway('GET', '/cluster/problems')).text).include('did you mean prefer-same-zone?')
  })

  it('warns at a write, and for a small and a large file, of another node whose zone has no target', async () => {
    await group.start({ zone: 'lon' })
    let slots = 100
    await until(async () => {
      const { headers } = await node.askGateway('PATCH', '/upstreams/pool', { slots: slots++ })
      return String(headers.get('x-troop-warning')).includes('no target is in zone lon')
    })
    const targets = [{ target: new URL(near.url).host, tags: ['zone:ams'] }]
    const upstreams = [{ name: 'pool', tags: ['prefer-same-zone'], targets }]
    for (const length of [1, 2000]) {
      const consumers = Array.from({ length }, (_, i) => ({ username: `consumer-${i}` }))
      const files = [
        { name: 'kong.json', text: JSON.stringify({ _format_version: '3.0', upstreams, consumers }) },
      ]
      const { body } = await node.askGateway('POST', '/config/plan', { files })
      expect(JSON.stringify(body.warnings)).include('no target is in zone lon')
    }
  })
})
