import { setImmediate } from 'node:timers/promises'
import { expect } from 'chai'
import { DigestRejected, RedisScriptCache } from '../../../../src/plugins/kit/limits/redis-script-cache.ts'

describe('RedisScriptCache', () => {
  for (const [reply, isRetried] of [
    ['NOSCRIPT No matching script', true],
    ['ERR NOSCRIPT No matching script', true],
    ['ERR no such function', false],
  ] as const)
    it(`sends the text of a script again after the reply ${reply}`, async () => {
      let isFlushed = false
      const error = Object.assign(new Error(reply), { name: 'ReplyError' })
      const client = {
        eval: async () => 'text',
        evalsha: async () => (isFlushed ? Promise.reject(error) : 1),
      }
      const cache = new RedisScriptCache()
      const run = () => cache.run(client as never, 'script', ['key'], '{}')
      expect(await run()).equal('text')
      await setImmediate()
      expect(await run()).equal(1)
      isFlushed = true
      expect(await run().catch((thrown) => thrown instanceof DigestRejected)).equal(isRetried)
      expect(await run()).equal('text')
    })
})
