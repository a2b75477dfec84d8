// Collects the hints for the forms of the Admin UI from the declarations of entities and plugins.
import type { PluginType } from '../../model/entities/plugins.ts'
import type { Entity, Fields } from '../../model/schema.ts'
import type { FormHint, FormHints } from '../../reports/form-hints.ts'

export function formHintsOf(entities: readonly Entity[], plugins: readonly PluginType[]): FormHints {
  return {
    entities: Object.fromEntries(entities.map(({ name, fields }) => [name, hintOf(fields)])),
    plugins: Object.fromEntries(plugins.map(({ name, fields, about }) => [name, hintOf(fields, about)])),
  }
}

function hintOf(fields: Fields, { usualFields, ...descriptions }: PluginType['about'] = {}): FormHint {
  return {
    ...descriptions,
    ...(usualFields && { usual_fields: usualFields.map((name) => `config.${name}`) }),
    fields_without_effect: pathsWithoutEffect(fields),
  }
}

/** The path of a record stands for all of its fields. */
function pathsWithoutEffect(fields: Fields = {}): string[] {
  return Object.entries(fields).flatMap(([name, field]) =>
    field.isWithoutEffect ? name : pathsWithoutEffect(field.fields).map((path) => `${name}.${path}`),
  )
}
