import { expect } from 'chai'
import type { JsonObject } from '../../../../../../src/base/json.ts'
import { compile, compileBody, component, inspectBody, nest, times, violationOf } from './compiling.ts'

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

  it('never turns a relaxed branch into a second match', () => {
    const New = { required: ['name'], properties: { name: { type: 'string' } } }
    const validate = compileBody({ Body: { oneOf: [{ ...withId, required: ['id'] }, New] } }, 'openapi31')
    expect(violationOf(validate, { name: 'x' })).to.equal('valid')
    expect(violationOf(validate, { id: 1, name: 'x' })).to.equal(
      'must match only one of the schemas in oneOf',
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

  // https://github.com/cdimascio/express-openapi-validator/issues/400
  // https://github.com/cdimascio/express-openapi-validator/issues/458
  it('selects by component name', () => {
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

  it('tries all branches for an unknown value if one is inline, and warns', () => {
    const { validate, parts } = inspectBody({ Cat, Body: { oneOf: [component('Cat'), Dog], discriminator } })
    expect(violationOf(validate, { kind: 'any' })).to.equal('valid')
    expect(violationOf(validate, { kind: 'Cat', lives: 9 })).to.equal('valid')
    expect(violationOf(validate, { kind: 'Cat' })).to.equal('must have the property "lives"')
    expect(parts).to.eql(['discriminator of Body'])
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

describe('a discriminator for subclasses that add only optional properties', () => {
  const discriminator = { propertyName: 'type' }
  const oneOf = [component('Cat'), component('Dog')]
  const petWith = (type: JsonObject, more: JsonObject = {}) => ({
    required: ['type'],
    properties: { type },
    ...more,
  })
  const subclasses = {
    Pet: petWith({ type: 'string' }),
    Cat: { allOf: [component('Pet'), { properties: { lives: { maximum: 9 } } }] },
    Dog: { allOf: [component('Pet'), { properties: { bark: { type: 'string' } } }] },
    Kitten: { allOf: [component('Cat')] },
  }
  const mappedTo = (cat: string) => ({ ...discriminator, mapping: { c: cat } })
  const inherited = (type: JsonObject, own = discriminator) => ({
    Pet: petWith(type, { discriminator: own }),
    Body: { oneOf },
  })

  const selecting: Record<string, [schemas: JsonObject, tag: string, warnings?: string[]]> = {
    'in the parent, as springdoc writes it': [inherited({}), 'Cat'],
    'in the parent, by a name in lower case': [inherited({}), 'cat'],
    'in the parent, by its mapping': [inherited({}, mappedTo('#/components/schemas/Cat')), 'c'],
    'in the parent, by a Java enum': [inherited({ enum: ['CAT', 'DOG'] }), 'CAT'],
    'in a parent that is a branch too': [
      { ...inherited({}), Body: { oneOf: [component('Pet'), ...oneOf] } },
      'Cat',
    ],
    'with an enum in the parent': [
      { Pet: petWith({ enum: ['Cat', 'Dog'] }), Body: { oneOf, discriminator } },
      'Cat',
    ],
    'beside an inline null': [{ Body: { oneOf: [...oneOf, { type: 'null' }], discriminator } }, 'Cat'],
    'by a target with a percent escape': [
      { Body: { oneOf, discriminator: mappedTo('#/components/schemas/%43at') } },
      'c',
    ],
    'by a target that a branch wraps': [
      { Body: { oneOf: [{ allOf: [component('Cat')] }, component('Dog')], discriminator: mappedTo('Cat') } },
      'c',
    ],
    'by a subclass of a branch': [
      { Body: { oneOf, discriminator: mappedTo('Kitten') } },
      'c',
      ['subclass Kitten'],
    ],
  }
  for (const [name, [schemas, type, warnings = []]] of Object.entries(selecting))
    it(`selects ${name}`, () => {
      const { validate, parts } = inspectBody({ ...subclasses, ...schemas })
      expect(violationOf(validate, { type, lives: 3 })).to.equal('valid')
      expect(violationOf(validate, { type, lives: 99 })).to.equal('/lives must be at most 9')
      expect(violationOf(validate, { type: 'Bird' })).to.match(/^\/type must be one|^must match one/)
      expect(parts).to.eql(warnings)
    })

  it('accepts a name that only the service knows, if one branch matches', () => {
    const Cat = { ...subclasses.Cat, required: ['lives'] }
    const Dog = { ...subclasses.Dog, required: ['bark'] }
    const { validate } = inspectBody({ ...inherited({}), Cat, Dog })
    expect(violationOf(validate, { type: 'feline', lives: 3 })).to.equal('valid')
    expect(violationOf(validate, { type: 'feline', lives: 99 })).not.to.equal('valid')
  })

  it("accepts any branch for a value that resembles a branch's name, unless a mapping covers it", () => {
    const Body = { oneOf: [component('HouseCat'), component('Dog')] }
    const schemas = { ...subclasses, ...inherited({}), HouseCat: subclasses.Cat, Body }
    const { validate } = inspectBody(schemas)
    for (const type of ['cat', 'com.example.HouseCat']) {
      expect(violationOf(validate, { type, lives: 3 })).to.equal('valid')
      expect(violationOf(validate, { type, lives: 99, bark: 1 })).not.to.equal('valid')
    }
    const mapped = inspectBody({ ...schemas, Pet: inherited({}, mappedTo('HouseCat')).Pet })
    for (const found of [validate({ type: 'o' }), mapped.validate({ type: 'cat' })])
      expect(found?.rule).to.equal('must be one of the allowed values')
  })

  it('spends few steps on a value that names none of many branches @slow', () => {
    const many = Object.fromEntries(times(100, (i) => [`Breed${i}`, subclasses.Cat]))
    const Body = { items: { anyOf: Object.keys(many).map(component) } }
    const { validate } = inspectBody({ ...inherited({}), ...many, Body })
    expect(validate(times(20_000, () => ({ type: 'some_other_name' })))).to.equal(undefined)
  })

  it('admits no subclass that the union leaves out', () => {
    const enums = inspectBody({ ...subclasses, ...inherited({ enum: ['CAT', 'DOG', 'BIRD'] }) })
    expect([enums.validate({ type: 'BIRD' })?.keyword, enums.parts]).to.eql(['oneOf', []])
    const mapping = { cat: 'Cat', dog: 'Dog', wildcat: 'Wild' }
    const Wild = { allOf: [component('Pet')] }
    const mapped = inspectBody({
      ...subclasses,
      Wild,
      ...inherited({}, { ...discriminator, mapping } as never),
    })
    expect([mapped.validate({ type: 'wildcat', lives: 99 })?.keyword, mapped.parts]).to.eql([
      'discriminator',
      [],
    ])
    const remote = inspectBody({ ...subclasses, ...inherited({}, mappedTo('cat.yaml')) })
    expect([remote.validate({ type: 'c', lives: 99 }), remote.parts]).to.eql([
      undefined,
      ['discriminator of Body'],
    ])
  })

  it("accepts other subclasses than those in the parent's mapping, if the union lists them instead", () => {
    for (const NewCat of [{ required: ['lives'] }, { properties: { type: { const: 'c' } } }]) {
      const { validate } = inspectBody({
        ...subclasses,
        Pet: inherited({}, mappedTo('Cat')).Pet,
        NewCat: { allOf: [component('Pet'), NewCat] },
        NewDog: { allOf: [component('Pet'), { required: ['bark'] }] },
        Body: { oneOf: [component('NewCat'), component('NewDog')] },
      })
      expect(violationOf(validate, { type: 'c', lives: 3 })).to.equal('valid')
    }
  })

  it('lets a name narrow an inherited enum, but not one that a branch has itself', () => {
    const card = (name: string) => ({ required: [name], properties: { type: { enum: ['card', name] } } })
    const Body = { oneOf: [component('Card'), component('Saved')], discriminator }
    const own = inspectBody({ Card: card('number'), Saved: card('token'), Body })
    expect(violationOf(own.validate, { type: 'card', token: 1 })).to.equal('valid')
    const Cat = { ...subclasses.Cat, properties: { type: { const: 'Cat' } } }
    const { validate } = inspectBody({ ...subclasses, ...inherited({ enum: ['Cat', 'Dog'] }), Cat })
    expect(violationOf(validate, { type: 'Cat', lives: 99 })).to.equal('/lives must be at most 9')
  })

  it('tries each branch that declares the value itself', () => {
    const card = (name: string) => ({ required: [name], properties: { type: { const: 'card' } } })
    const Body = { oneOf: [component('Card'), component('Saved')], discriminator }
    const { validate, parts } = inspectBody({ Card: card('number'), Saved: card('token'), Body })
    expect([validate({ type: 'card', token: 1 }), parts]).to.eql([undefined, []])
    expect(validate({ type: 'card', token: 1, number: 1 })?.keyword).to.equal('oneOf')
  })

  it("does not take the discriminators of nested unions for a parent's", () => {
    const Body = { anyOf: [component('Animal'), component('Card'), { type: 'null' }] }
    const { validate, parts } = inspectBody({
      ...subclasses,
      Animal: { oneOf, discriminator: { ...discriminator, mapping: { card: 'Cat' } } },
      Card: { oneOf: [component('Dog')], discriminator },
      Body: { anyOf: [Body, { type: 'null' }] },
    })
    expect([validate({ type: 'card' }), parts]).to.eql([undefined, []])
  })

  it('keeps a oneOf of constraints in the parent exclusive', () => {
    const Pet = { discriminator: mappedTo('Cat'), oneOf: [{ required: ['a'] }, { required: ['b'] }] }
    const { validate } = inspectBody({ ...subclasses, Pet, Body: component('Cat') })
    for (const type of ['c', 'Cat']) expect(validate({ type, a: 1, b: 1 })?.keyword).to.equal('oneOf')
  })

  it('warns if it stands apart from the union, but not if a subclass only inherits it', () => {
    const partsOf = (Body: JsonObject) => inspectBody({ ...subclasses, ...inherited({}), Body }).parts
    expect(partsOf({ allOf: [{ discriminator }, { oneOf }] })).to.eql(['discriminator of Body/allOf/0'])
    expect(partsOf({ anyOf: [component('Pet'), { type: 'null' }] })).to.eql(['discriminator of Pet'])
    expect(partsOf(component('Cat'))).to.eql([])
  })

  it('accepts any branch, and warns, if nothing ties an allowed value to one', () => {
    const { validate, parts } = inspectBody({ ...subclasses, ...inherited({ enum: ['FELINE', 'CANINE'] }) })
    expect(violationOf(validate, { type: 'FELINE', lives: 3 })).to.equal('valid')
    expect(violationOf(validate, { type: 'FELINE', lives: 99, bark: 1 })).not.to.equal('valid')
    expect(parts).to.eql(['discriminator of Body'])
  })

  it('stays a plain union, and warns, if a branch has another parent', () => {
    const Body = { oneOf: [...oneOf, { required: ['weight'] }] }
    const { validate, parts } = inspectBody({ ...subclasses, ...inherited({}), Body })
    expect(violationOf(validate, { type: 'Cat', lives: 99, bark: 1, weight: 1 })).to.equal('valid')
    expect(parts).to.eql(['discriminator of Body'])
  })

  it('does not search for subclasses that are not listed, and warns', () => {
    const { validate, parts } = inspectBody({
      ...subclasses,
      ...inherited({}),
      Body: { items: component('Pet') },
    })
    expect(violationOf(validate, [{ type: 'Cat', lives: 99 }])).to.equal('valid')
    expect(parts).to.eql(['discriminator of Pet'])
  })
})

describe('a declared dialect', () => {
  const draft = (name: string) => `http://json-schema.org/${name}/schema#`

  it('causes a warning if it is not the one in use', () => {
    expect(inspectBody({ Body: { $schema: draft('draft-07') } }).parts).to.eql([
      'keywords that the dialect at Body/$schema has and draft 2020 lacks',
    ])
    expect(inspectBody({ Body: {} }, false, { jsonSchemaDialect: 'https://example.com/own' }).parts).to.eql([
      'keywords that the dialect at #/jsonSchemaDialect has and draft 2020 lacks',
    ])
    const jsonSchemaDialect = 'https://spec.openapis.org/oas/3.1/dialect/base'
    expect(
      inspectBody({ Body: { $schema: draft('draft/2020-12') } }, false, { jsonSchemaDialect }).parts,
    ).to.eql([])
  })
})
