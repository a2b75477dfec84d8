import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect } from 'chai'
import type { ResolvedAddress } from '../../../../src/proxy/balancing/srv-records.ts'
import { TargetResolver } from '../../../../src/proxy/balancing/target-resolver.ts'
import type { HostResolver } from '../../../../src/proxy/outbound/host-resolver.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

/** Answers of a name server; a string is the code of an error. */
class ScriptedResolver {
  addresses: readonly string[] | string = []
  services: readonly { readonly name: string; readonly port: number }[] | string = []

  async resolve() {
    if (typeof this.addresses === 'string') throw errorWith(this.addresses)
    return this.addresses.map((address) => ({ address, family: address.includes(':') ? 6 : 4 }))
  }

  async resolveServices() {
    if (typeof this.services === 'string') throw errorWith(this.services)
    return this.services.map((service) => ({ ...service, priority: 0, weight: 0 }))
  }
}

function errorWith(code: string): Error {
  return Object.assign(new Error(code), { code })
}

describe('TargetResolver', () => {
  let answers: ScriptedResolver
  let clock: ManualClock
  let resolver: TargetResolver
  let seen: (readonly ResolvedAddress[])[]

  beforeEach(() => {
    answers = new ScriptedResolver()
    clock = new ManualClock()
    resolver = new TargetResolver(answers, clock)
    seen = []
  })

  const follow = async () => {
    const unfollow = resolver.follow('a.test', (addresses) => seen.push(addresses))
    await nextTurn()
    return unfollow
  }
  const refresh = async () => {
    clock.advance(1000)
    await nextTurn()
  }
  const last = () => seen.at(-1)?.map(({ address, service }) => `${address} ${service?.port ?? ''}`.trim())

  it('reports addresses once, and again after each change', async () => {
    answers.addresses = ['10.0.0.2', '10.0.0.1', '::2']
    const unfollow = await follow()
    answers.addresses = ['10.0.0.1', '10.0.0.2']
    await refresh()
    expect([seen.length, last()]).to.deep.equal([1, ['10.0.0.1', '10.0.0.2']])
    answers.addresses = ['::2']
    await refresh()
    expect([seen.length, last()]).to.deep.equal([2, ['::2']])
    unfollow()
    answers.addresses = []
    await refresh()
    expect(seen.length).to.equal(2)
    expect(clock.pending).to.equal(0)
  })

  it('looks up a name again as soon as a connection to it fails', async () => {
    const expired: string[] = []
    // `satisfies` ties the fake to the real resolver, since the method is optional in `NameResolver`.
    const expiry = { reresolve: (host) => expired.push(host) > 0 } satisfies Pick<HostResolver, 'reresolve'>
    Object.assign(answers, expiry)
    answers.addresses = ['10.0.0.1']
    await follow()
    answers.addresses = ['10.0.0.2']
    resolver.onFailure('a.test', { report: 'tcp' } as never)
    await nextTurn()
    expect([expired, last()]).to.deep.equal([['a.test'], ['10.0.0.2']])
  })

  it('keeps addresses while name servers fail, but not when the name no longer exists', async () => {
    answers.addresses = ['10.0.0.1']
    await follow()
    answers.addresses = 'ETIMEOUT'
    await refresh()
    expect([seen.length, last()]).to.deep.equal([1, ['10.0.0.1']])
    answers.addresses = 'ENOTFOUND'
    await refresh()
    expect(last()).to.deep.equal([])
  })

  it('does not fall back to the A records of a name while its SRV query fails', async () => {
    answers.addresses = ['10.0.0.1']
    answers.services = [{ name: 'b.test', port: 81 }]
    await follow()
    answers.services = 'ESERVFAIL'
    await refresh()
    expect([seen.length, last()]).to.deep.equal([1, ['10.0.0.1 81']])
  })

  it('queries again a name that was removed and added before its response came', async () => {
    answers.addresses = ['10.0.0.1']
    const unfollow = resolver.follow('a.test', () => expect.fail('it was removed'))
    unfollow()
    await follow()
    expect([resolver.isPendingSince(0), last()]).to.deep.equal([false, ['10.0.0.1']])
  })

  it('is pending until a new name has its first DNS response', async () => {
    answers.addresses = 'ETIMEOUT'
    const followed = follow()
    expect(resolver.isPendingSince(0)).to.equal(true)
    await followed
    expect([resolver.isPendingSince(0), last()]).to.deep.equal([false, []])
  })
})
