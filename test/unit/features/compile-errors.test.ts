import { expect } from 'chai'
import { CompileErrors } from '../../../src/features/problems/compile-errors.ts'
import { oasValidation } from '../../../src/plugins/shipped/oas-validation/oas-validation.ts'
import { runModule } from '../../support/programs/run-module.ts'

describe('CompileErrors', () => {
  it('reports the location of an error without quoting the document @slow', async () => {
    const errors = new CompileErrors()
    for (const schema of [{ $ref: 'https://ann:secret@a.test/' }, { pattern: '(secret' }]) {
      const get = { parameters: [{ in: 'query', name: 'a', schema }] }
      const stored = { api_spec: JSON.stringify({ openapi: '3.1.0', paths: { '/': { get } } }) }
      await new Promise<void>((resolve) => errors.find(oasValidation, stored, resolve))
      expect(errors.find(oasValidation, stored, () => {}))
        .contain('api_spec: #/paths/~1/get/parameters/0/schema')
        .not.contain('secret')
    }
  })

  it('does not keep a stopped node alive with configurations that still wait @slow', async () => {
    const { stdout } = await runModule(`
      import { CompileErrors } from 'src/features/problems/compile-errors.ts'
      const compile = async () => (console.log('compiled'), [])
      new CompileErrors().find({ name: 'a', config: {}, schema: { fields: {}, compile } }, {}, () => {})`)
    expect(stdout).to.equal('')
  })
})
