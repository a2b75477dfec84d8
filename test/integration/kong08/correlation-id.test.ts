import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { correlationId } from '../../../src/kong08/plugins/correlation-id.ts'
import { validate } from '../../../src/model/tables/validate.ts'

describe('correlation-id configuration of an API', () => {
  const config = (input: JsonObject) =>
    validate({ fields: correlationId.config }, input, { mode: 'create' }, systemRandom)
  const faults = (input: JsonObject) => {
    try {
      config(input)
      return {}
    } catch (error) {
      return (error as { errors: JsonObject }).errors
    }
  }

  it('has a default for every field of correlation-id', () => {
    expect(config({})).deep.equal({
      header_name: 'Kong-Request-ID',
      generator: 'uuid#counter',
      echo_downstream: false,
    })
  })

  it('rejects unknown id generators and malformed header names', () => {
    expect(faults({ generator: 'tracker' })).deep.equal({
      generator: '"tracker" is not allowed. Allowed values are: "uuid", "uuid#counter"',
    })
    for (const header_name of ['X Id', 'X-Id:', 'Ä', 'a\nb'])
      expect(faults({ header_name })).deep.equal({
        header_name: `header_name: not a valid header name: '${header_name}'`,
      })
  })
})
