import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { cors } from '../../../src/kong08/plugins/cors.ts'
import { validate } from '../../../src/model/tables/validate.ts'

describe('cors configuration of an API', () => {
  it('normalises an origin like browsers, and rejects a malformed one', () => {
    const origin = (text: string) =>
      validate({ fields: cors.config }, { origin: text }, { mode: 'create' }, systemRandom).origin
    expect(['https://App.example/', '*', 'null', 'example.com'].map(origin)).deep.equal([
      'https://app.example',
      '*',
      'null',
      'example.com',
    ])
    expect(() => origin('a\nb')).throw('expected one origin such as https://app.example.com')
  })

  it('rejects malformed header values and methods', () => {
    const check = (config: JsonObject) =>
      validate({ fields: cors.config }, config, { mode: 'create' }, systemRandom)
    for (const wrong of [{ headers: ['a b'] }, { exposed_headers: ['a:'] }]) {
      expect(() => check(wrong), JSON.stringify(wrong)).throw('header')
    }
    expect(() => check({ methods: ['OPTIONS'] })).throw('"OPTIONS" is not allowed. Allowed values are:')
  })
})
