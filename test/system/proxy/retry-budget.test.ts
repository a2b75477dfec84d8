// The retry budget on a real node, whose workers have to share it.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect } from 'chai'
import { NodeGroup } from '../../support/node/node-group.ts'

describe('the retry budget of a node @slow', () => {
  const hanging = createServer(() => undefined)
  let group: NodeGroup

  before(async () => {
    group = await NodeGroup.make()
    await once(hanging.listen(0, '127.0.0.1'), 'listening')
  })

  after(async () => {
    hanging.closeAllConnections()
    hanging.close()
    await group?.remove()
  })

  for (const [isOn, made, denied] of [
    [true, 10, 20],
    [false, 30, 0],
  ] as const)
    it(`allows ${made} retries for 30 requests if the setting is ${isOn}`, async () => {
      const node = await group.start({ workers: 2, proxy: { retry_budget: isOn } })
      const url = `http://127.0.0.1:${(hanging.address() as AddressInfo).port}`
      await node.askGateway('PUT', '/services/slow', { url, read_timeout: 100, retries: 1 })
      await node.askGateway('PUT', '/services/slow/routes/slow', { paths: ['/slow'] })
      const answers = await Promise.all(Array.from({ length: 30 }, () => node.call('/slow')))
      expect(answers.map(({ status }) => status)).to.deep.equal(Array(30).fill(504))
      const metrics = await (await fetch(`${node.gatewayAdmin}/metrics`)).text()
      const count = (name: string) => Number(metrics.match(`\ntroop_upstream_${name}_total (\\d+)`)?.[1])
      // Both workers can take the last retry at the same moment.
      expect(count('retries')).to.be.within(made, made + 1)
      expect(count('retries') + count('retries_denied')).to.equal(made + denied)
    })
})
