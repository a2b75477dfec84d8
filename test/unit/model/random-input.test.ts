import { expect } from 'chai'
import fc from 'fast-check'
import type { Json, JsonObject } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { schemaViolation } from '../../../src/model/errors.ts'
import { GatewayModel } from '../../../src/model/model.ts'
import type { Entity, Field, Fields } from '../../../src/model/schema.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { withShippedEntities } from '../../support/model/shipped-entities.ts'
import { certificate, certificateKey, rootCertificate } from '../../support/network/certificate.ts'

const plugins = [{ name: 'a', fields: {} }]
const clock = new ManualClock()
clock.advance(1_750_000_000_123)
const model = new GatewayModel({ plugins: withShippedEntities(plugins), clock, random: systemRandom })

const other = { id: '00000000-0000-4000-8000-000000000000' }

/** The minimal input for each entity. */
const least: Readonly<Record<string, JsonObject>> = {
  services: { host: 'a' },
  routes: { paths: ['/a'] },
  consumers: { username: 'a' },
  plugins: { name: 'a' },
  certificates: { cert: certificate, key: certificateKey },
  snis: { name: 'a', certificate: other },
  ca_certificates: { cert: rootCertificate },
  vaults: { name: 'env', prefix: 'ab' },
  keys: { kid: 'a', jwk: '{vault://env/a}' },
  upstreams: { name: 'a' },
  targets: { target: 'a', upstream: other },
}

describe('random input', () => {
  for (const entity of model.entities.values()) {
    const tag = ['services', 'routes', 'consumers'].includes(entity.name) ? '' : ' @slow'
    it(`is rejected with a message, or creates a row of ${entity.name} that is accepted again as input${tag}`, async () => {
      let accepted = 0
      await fc.assert(
        fc.asyncProperty(inputOf(entity), async (input) => {
          const first = await model.prepare(entity, { input })
          if (first.kind !== 'valid') {
            expect(schemaViolation(first.faults).body.message).to.match(/^(\d+ )?schema violations? \(.+\)$/s)
            return
          }
          accepted++
          const { row } = first
          // Clients that read, change and write a row send it back like this.
          const again = await model.prepare(entity, { input: model.show(entity, row) })
          expect(again).to.deep.include({ kind: 'valid', row })
          expect(await model.prepare(entity, { input: {}, old: row })).to.deep.include({ kind: 'valid', row })
        }),
        { numRuns: 500 },
      )
      expect(accepted).to.be.above(0)
    })
  }
})

function inputOf({ name, fields }: Entity): fc.Arbitrary<JsonObject> {
  return someOf(fields).map((input) => ({ ...least[name], ...input }))
}

/** Up to four of the fields. */
function someOf(fields: Fields): fc.Arbitrary<JsonObject> {
  const members = Object.entries(fields).map(([name, field]) =>
    fc.tuple(fc.constant(name), randomValue(field)),
  )
  if (members.length === 0) return fc.constant({})
  return fc.array(fc.oneof(...members), { maxLength: 4 }).map((chosen) => Object.fromEntries(chosen))
}

function randomValue(field: Field): fc.Arbitrary<Json> {
  const anything = fc.jsonValue({ maxDepth: 2 }) as fc.Arbitrary<Json>
  return fc.oneof({ weight: 9, arbitrary: validValueOf(field) }, { weight: 1, arbitrary: anything })
}

const texts = ['a', 'b.test', '/a', '~/a', '*.test', '1.2.3.4', 'a b', '', 'GET', '{vault://env/a}']

function validValueOf(field: Field): fc.Arbitrary<Json> {
  const { type, one_of, between = [0, 9], elements, values, fields } = field
  if (one_of) return fc.constantFrom(...one_of)
  if (type === 'boolean') return fc.boolean()
  if (type === 'integer' || type === 'number') return fc.integer({ min: between[0] - 1, max: between[1] + 1 })
  if (type === 'foreign') return fc.constantFrom<Json>(other, null, {})
  if (elements) return fc.array(randomValue(elements), { maxLength: 3 })
  if (values)
    return fc.dictionary(fc.constantFrom('a', 'host', '__proto__'), randomValue(values), { maxKeys: 2 })
  return fields ? someOf(fields) : fc.constantFrom(...texts)
}
