// The required tests of https://github.com/json-schema-org/JSON-Schema-Test-Suite.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import type { Json } from '../../../../../../src/base/json.ts'
import { UnsupportedSchema } from '../../../../../../src/plugins/kit/validation/schema/errors.ts'
import type { Dialect } from '../../../../../../src/plugins/kit/validation/schema/schema-compiler.ts'
import { requireShared } from '../../../../../support/contract-folder.ts'
import { compile } from './compiling.ts'

interface Group {
  readonly description: string
  readonly schema: Json
  readonly tests: { description: string; data: Json; valid: boolean }[]
}

const folders = { draft4: 'draft4', draft7: 'draft7', draft202012: 'draft2020-12' }

describe('the JSON Schema Test Suite', () => {
  it('gets no wrong result, and rejects the schemas of at most 6% of the tests @slow', function () {
    const samples = requireShared(this, 'samples/json-schema')
    const total = { right: 0, rejected: 0 }
    for (const [dialect, name] of Object.entries(folders)) {
      const { right, wrong, rejected, remote } = run(join(samples, name), dialect as Dialect)
      console.log(`      ${name}: ${right} right, ${rejected} rejected, ${remote} with remote references`)
      expect(wrong).to.eql([])
      total.right += right
      total.rejected += rejected
    }
    expect(total.rejected / (total.right + total.rejected)).to.be.at.most(0.06)
  })
})

function run(folder: string, dialect: Dialect) {
  const results = { right: 0, wrong: [] as string[], rejected: 0, remote: 0 }
  for (const file of readdirSync(folder)) {
    const groups: Group[] = JSON.parse(readFileSync(join(folder, file), 'utf8'))
    for (const { description, schema, tests } of groups) {
      const validate = tryCompile(schema, dialect)
      for (const test of tests) {
        if (!validate) results[isRemote(file, schema) ? 'remote' : 'rejected']++
        else if (!validate(test.data) === test.valid) results.right++
        else results.wrong.push(`${file}: ${description}: ${test.description}`)
      }
    }
  }
  return results
}

function tryCompile(schema: Json, dialect: Dialect) {
  try {
    return compile(schema, dialect)
  } catch (error) {
    if (error instanceof UnsupportedSchema) return undefined
    throw error
  }
}

/** A reference to a nested `$id` looks remote too, but it counts as rejected. */
function isRemote(file: string, schema: Json): boolean {
  return file === 'refRemote.json' || /"\$ref":"https?:\/\/json-schema\.org/.test(JSON.stringify(schema))
}
