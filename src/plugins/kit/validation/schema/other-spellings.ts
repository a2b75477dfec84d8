// Go and ASP.NET read the JSON key `Amount` as `amount`, so such a key must not escape that property's rules.
import type { Json, JsonObject } from '../../../../base/json.ts'
import { once } from '../../../../base/packages.ts'
import { foldKey } from '../../folded-name.ts'
import { type Check, quote } from './check.ts'
import { OtherSpelling } from './errors.ts'
import type { SchemaDocument } from './schema-node.ts'
import type { StepBudget } from './step-budget.ts'
import type { UncheckedKeywords } from './unchecked-keywords.ts'

export interface Property {
  readonly name: string
  readonly check: Check
}

/** @param declaredCount  how many of the object's properties are declared */
export type SpellingsCheck = (object: JsonObject, declaredCount: number, steps: StepBudget) => void

/** Applies the schema of each property to its undeclared spellings. The check throws {OtherSpelling}. */
export function spellingsCheck(
  properties: readonly Property[],
  unchecked: UncheckedKeywords,
): SpellingsCheck {
  // Most schemas never meet an undeclared property.
  const indexes = once(() => ({
    declared: new Set(properties.map(({ name }) => name)),
    byCase: new Map(properties.map((property) => [foldKey(property.name), property])),
  }))
  const lengthMax = properties.reduce((max, { name }) => Math.max(max, name.length), 0)
  return (object, declaredCount, steps) => {
    const names = Object.keys(object)
    if (names.length === declaredCount) return
    spendOnNames(names, 0.5, steps)
    const { declared, byCase } = indexes()
    for (const name of names) {
      const property = name.length > lengthMax || declared.has(name) ? undefined : byCase.get(foldKey(name))
      if (property && unchecked.assuming(true, property.check, object[name] as Json, steps))
        throw new OtherSpelling(
          `must not have an invalid value under another spelling of ${quote(property.name)}`,
        )
    }
  }
}

/**
 * For a property whose presence or value selects other rules, as with `required` in `if`, or a discriminator.
 * A document that declares both spellings has a service that tells them apart.
 * @throws {OtherSpelling}
 */
export function rejectOtherSpelling(
  object: JsonObject,
  name: string,
  document: SchemaDocument,
  steps: StepBudget,
): void {
  const keys = Object.keys(object)
  spendOnNames(keys, 0.1, steps)
  for (const key of keys) {
    if (key.length !== name.length || key === name) continue
    steps.spend(0.5 + key.length / 64)
    if (foldKey(key) === foldKey(name) && !document.declaredNames().has(key))
      throw new OtherSpelling(`must not have another spelling of ${quote(name)}`)
  }
}

/** V8 must sort the names of a large object. */
function spendOnNames({ length }: readonly string[], stepsEach: number, steps: StepBudget): void {
  steps.spend(length * (length > 128 ? 2.5 : stepsEach))
}
