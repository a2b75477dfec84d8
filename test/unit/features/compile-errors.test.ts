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

  it('postpones a large document while memory is short, but not a small one @slow', async () => {
    let isFull = true
    const reserve = () => (isFull ? undefined : { release() {} })
    const errors = new CompileErrors({ reservableBytes: 2 ** 30, reserve })
    const configOf = (length: number) => {
      const get = { parameters: [{ in: 'query', name: 'a', schema: { pattern: '(' } }] }
      const document = { openapi: '3.1.0', info: { title: 'a'.repeat(length) }, paths: { '/': { get } } }
      return { api_spec: JSON.stringify(document) }
    }
    const [large, small] = [configOf(20_000), configOf(10)]
    errors.find(oasValidation, large, () => {})
    await new Promise<void>((resolve) => errors.find(oasValidation, small, resolve))
    isFull = false
    await new Promise<void>((resolve) => expect(errors.find(oasValidation, large, resolve)).equal(undefined))
    expect(errors.find(oasValidation, large, () => {})).contain('api_spec: #/paths')
  })

  it('does not keep a stopped node alive with configurations that still wait @slow', async () => {
    const { stdout } = await runModule(`
      import { CompileErrors } from 'src/features/problems/compile-errors.ts'
      const compile = async () => (console.log('compiled'), [])
      new CompileErrors().find({ name: 'a', config: {}, schema: { fields: {}, compile } }, {}, () => {})`)
    expect(stdout).to.equal('')
  })
})
