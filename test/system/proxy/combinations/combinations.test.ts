// Pairs each way to reject a request with each other plugin, in five scopes, on a real node. A rejected
// request must stay rejected, forged headers must not get through, data must remain unchanged, and `troop
// explain` must predict the actual status. properties.ts lists the exceptions and their reasons. Each shipped
// plugin needs an entry in samples.ts.
//
// By default, about 650 pairs run: the two request validators with every other sample, and more that
// TEST_SEED draws. TEST_FULL_SIZE=1 tries all pairs in all scopes, about 31,000, in 16 minutes of CPU time.
// TEST_PAIRS keeps those that match a pattern such as `^acl.*redirect`. TEST_RELEASE chooses the commit of
// the node: b4c05d60 is 0.7.0, which fails.

import { expect } from 'chai'
import { gatewayPlugins } from '../../../../src/plugins/shipped/plugins.ts'
import { seededRandom } from '../../../simulation/chance.ts'
import type { Client } from './client.ts'
import {
  tryChannels,
  tryIdentifiedPreflights,
  tryPreflights,
  tryRequiredHeaders,
  trySecrets,
  tryTrailers,
  vaultSecret,
} from './final-request.ts'
import { missingReferences } from './missing-references.ts'
import { PairRunner, routeNameOf } from './pair-runner.ts'
import { allPairs, describePair, drawPairs, globalsOf, type Pair } from './pairs.ts'
import { type SampleNode, startSampleNode } from './sample-node.ts'
import { samplesFor } from './samples.ts'
import { Servers } from './servers.ts'

const { TEST_SEED = '1', TEST_FULL_SIZE, TEST_PAIRS = '' } = process.env

/** The share of the pairs that a default run draws. */
const share = 0.07

/** Larger configurations take longer for each route. */
const routesMax = 500

describe('combinations of plugins', () => {
  const resources = new AsyncDisposableStack()
  const servers = new Servers()
  let client: Client
  let apply: SampleNode['apply']

  before(async function () {
    const env = { [vaultSecret.name]: vaultSecret.value }
    ;({ client, apply } = await startSampleNode(this, servers, resources, { env }))
  })
  after(() => resources.disposeAsync())

  it('has a sample of each shipped plugin', () => {
    const sampled = samplesFor(servers).flatMap(({ plugins }) => plugins.map(({ name }) => name))
    expect(gatewayPlugins.map(({ name }) => name).filter((name) => !sampled.includes(name))).to.deep.equal([])
  })

  it('returns 503 for a vault reference without a value, unless no request depends on it', async () => {
    const cases = missingReferences(samplesFor(servers)).map(({ sample, closes }, number) => {
      const scope = sample.plugins[0]?.name === 'acme' ? 'global' : 'route'
      const pair: Pair = { check: { sample, scope }, other: undefined, login: undefined }
      return { pair, number, expected: closes ? 503 : 'served' }
    })
    const wrong: string[] = []
    for (const batch of Map.groupBy(cases, ({ pair }) => globalsOf(pair)).values()) {
      await apply(new Map(batch.map(({ number, pair }) => [routeNameOf(number), pair])))
      for (const { pair, number, expected } of batch) {
        const outcome = await new PairRunner(pair, number, client, servers).tryValid()
        if (outcome !== expected) wrong.push(`${pair.check.sample.name}: ${outcome}, not ${expected}`)
      }
    }
    console.log(`      ${cases.length} references, ${wrong.length} violations`)
    expect(wrong.join('\n')).to.equal('')
  })

  const finalRequestChecks = {
    "keeps a client's value out in every way in which it can reach a service": tryChannels,
    'forwards checksums as trailers, and other trailers unless a plugin guards the headers': tryTrailers,
    'lets a request that has skipped a check leave only as a preflight': tryPreflights,
    'treats the preflight of an identified caller in the same way': tryIdentifiedPreflights,
    'accepts a missing required header only if it was the hidden credential': tryRequiredHeaders,
    "keeps the vault values in a custom plugin's configuration out of links and logs": trySecrets,
  }
  for (const [title, check] of Object.entries(finalRequestChecks))
    it(title, async () => {
      const violations = await check({ samples: samplesFor(servers), client, servers, apply })
      expect(violations.join('\n')).to.equal('')
    })

  it(`keeps all properties in ${TEST_FULL_SIZE ? 'all pairs' : `the pairs of seed ${TEST_SEED}`}`, async function () {
    if (TEST_FULL_SIZE) this.timeout(0)
    const all = allPairs(samplesFor(servers))
    const drawn = TEST_FULL_SIZE ? all.flat() : drawPairs(all, seededRandom(Number(TEST_SEED)), share)
    const pairs = drawn.filter((pair) => new RegExp(TEST_PAIRS).test(describePair(pair)))
    const violations: [fault: string, pair: string][] = []
    for (const sharing of Map.groupBy(pairs.entries(), ([, pair]) => globalsOf(pair)).values())
      while (sharing.length > 0) {
        const batch = sharing.splice(0, routesMax)
        await apply(new Map(batch.map(([number, pair]) => [routeNameOf(number), pair])))
        for (const [number, pair] of batch)
          for (const fault of await new PairRunner(pair, number, client, servers).run())
            violations.push([fault, describePair(pair)])
      }
    console.log(`      ${pairs.length} pairs, ${violations.length} violations`)
    if (violations.length > 0) expect.fail(summaryOf(violations))
  })
})

/** Lists each kind of violation with its number and its first pairs. */
function summaryOf(violations: readonly (readonly [fault: string, pair: string])[]): string {
  const kinds = [...Map.groupBy(violations, ([fault]) => fault)]
  return kinds
    .flatMap(([fault, found]) => [
      `${found.length} times: ${fault}`,
      ...found.slice(0, 8).map(([, pair]) => `    ${pair}`),
    ])
    .join('\n')
}
