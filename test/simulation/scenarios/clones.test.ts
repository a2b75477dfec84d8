import { expect } from 'chai'
import { scenario } from './scenario.ts'

describe('a simulated node whose name a clone has taken', () => {
  it("does not extend the clone's registration with its heartbeats @slow", () =>
    scenario(1, ({ world, node, strike, run }) => {
      const { name, life } = node(1)
      const row = () => world.datastore.nodes.get(name)
      const reconnect = strike('cut from datastore')
      const endClone = strike('clone')
      const endPartition = strike('partition')
      run(2000)
      expect(row()?.life).to.be.above(life as number)
      node(2).process.pause()
      run(100)
      const lastSeen = row()?.last_seen
      reconnect()
      run(5000)
      expect(row()?.last_seen).to.equal(lastSeen)
      expect(node(1).name).to.not.equal(name)
      node(2).process.resume()
      endPartition()
      endClone()
    }))
})
