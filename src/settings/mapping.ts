import { loadYaml } from '../base/packages.ts'

/** Parses a YAML mapping from an environment variable. The result is undefined for invalid text. */
export function parseMapping(text: string): unknown {
  const document = loadYaml().parseDocument(text, { schema: 'failsafe' })
  // An alias needs an anchor, and neither belongs in a variable.
  return document.errors.length > 0 || text.includes('*') ? undefined : (document.toJS() ?? {})
}
