import { expect } from 'chai'
import { compile, compileBody, component, nest, violationOf } from './compiling.ts'

describe('readOnly', () => {
  const id = { type: 'integer', readOnly: true }
  const withId = { properties: { id } }
  const needsId = { required: ['id', 'name'] }
  const parts = { Id: id, WithId: withId, NeedsId: needsId }
  const bodies = {
    'in the same schema': { ...withId, ...needsId },
    'behind a reference': { properties: { id: { allOf: [component('Id')] } }, ...needsId },
    'in an included schema': { allOf: [component('WithId')], ...needsId },
    'in an allOf sibling': { allOf: [component('NeedsId'), component('WithId')] },
    'in the parent of a branch': { ...withId, oneOf: [component('NeedsId')] },
    'in a branch': { oneOf: [component('WithId')], ...needsId },
  }
  for (const [where, Body] of Object.entries(bodies)) {
    it(`does not require a property that is read-only ${where}`, () => {
      const validate = compileBody({ ...parts, Body })
      expect(violationOf(validate, { name: 'a' })).to.equal('valid')
      expect(violationOf(validate, {})).to.equal('must have the property "name"')
    })
  }

  it('still requires the property where the same schema is used alone', () => {
    const properties = { a: bodies['in an allOf sibling'], b: component('NeedsId') }
    const validate = compileBody({ ...parts, Body: { properties } }, 'openapi31')
    expect(violationOf(validate, { a: { name: 'a' }, b: { name: 'b' } })).to.equal(
      '/b must have the property "id"',
    )
  })

  it('has no effect outside OpenAPI', () => {
    expect(compile({ ...withId, ...needsId }, 'draft7')({ name: 'a' })?.keyword).to.equal('required')
  })
})

describe('discriminator', () => {
  const Cat = {
    required: ['id', 'lives'],
    properties: { id: { readOnly: true }, lives: { type: 'integer' } },
  }
  const Dog = { properties: { bark: { type: 'string' } } }
  const oneOf = [component('Cat'), component('Dog')]
  const discriminator = { propertyName: 'kind' }

  it('selects by component name (cdimascio/express-openapi-validator#400, #458)', () => {
    const validate = compileBody({ Cat, Dog, Body: { oneOf, discriminator } })
    expect(violationOf(validate, { kind: 'Cat', lives: 9 })).to.equal('valid')
    expect(violationOf(validate, { kind: 'Cat' })).to.equal('must have the property "lives"')
    expect(violationOf(validate, { kind: 'constructor' })).to.equal('/kind must be one of the allowed values')
    expect(violationOf(validate, {})).to.equal('must have the property "kind"')
  })

  it('selects by a mapping to references or names', () => {
    const mapping = { c: '#/components/schemas/Cat', d: 'Dog', other: 'Missing' }
    const validate = compileBody({
      Cat,
      Dog,
      Body: { anyOf: oneOf, discriminator: { ...discriminator, mapping } },
    })
    expect(violationOf(validate, { kind: 'c', lives: 'x' })).to.equal('/lives must be an integer')
    expect(violationOf(validate, { kind: 'd', lives: 9, bark: 1 })).to.equal('/bark must be a string')
    expect(violationOf(validate, { kind: 'other' })).to.equal('valid')
  })

  it('selects by the values that the branches declare', () => {
    const tagged = { allOf: [Cat, { properties: { kind: { enum: ['cat'] } } }] }
    const validate = compileBody({ Cat: tagged, Dog, Body: { oneOf, discriminator } })
    expect(violationOf(validate, { kind: 'cat', lives: 9 })).to.equal('valid')
  })

  it('tries all branches if one is inline', () => {
    const validate = compileBody({ Cat, Body: { oneOf: [component('Cat'), Dog], discriminator } })
    expect(violationOf(validate, { kind: 'any' })).to.equal('valid')
    expect(violationOf(validate, { kind: 'Cat', lives: 9 })).to.equal(
      'must match only one of the schemas in oneOf',
    )
  })

  it('selects once per value if the branches include their parent', () => {
    const validate = compileBody({
      Cat: { allOf: [component('Body'), Cat] },
      Dog: { allOf: [component('Body'), Dog] },
      Body: { oneOf, discriminator, properties: { friend: component('Body') } },
    })
    expect(violationOf(validate, { kind: 'Cat', lives: 9, friend: { kind: 'Dog' } })).to.equal('valid')
    expect(violationOf(validate, { kind: 'Dog', friend: { kind: 'Cat' } })).to.equal(
      '/friend must have the property "lives"',
    )
  })

  it('has no effect on a parent without branches', () => {
    const validate = compileBody({ Pet: { discriminator }, Body: { allOf: [component('Pet'), Dog] } })
    expect(violationOf(validate, { kind: 'any' })).to.equal('valid')
  })

  it('checks a recursive oneOf in linear time', () => {
    const branch = { properties: { friend: component('Body') } }
    const validate = compileBody({ Cat: branch, Dog: branch, Body: { oneOf, discriminator } })
    const value = nest(60, { kind: 'Cat' }, (friend) => ({ kind: 'Dog', friend }))
    expect(validate(value, 1000)).to.equal(undefined)
  })
})
