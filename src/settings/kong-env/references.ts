// Resolves `{vault://env/name}` and `{vault://env/name/key}` in the values of Kong's variables.
import type { Refusal } from './row.ts'

export type Environment = Readonly<Record<string, string | undefined>>

export function isReference(text: string): boolean {
  return /(^|,)\s*\{vault:/.test(text)
}

/**
 * Returns the text that a reference stands for. A reference that cannot be resolved is never used as a value.
 * @param prefix  is put before the name of the variable
 */
export function resolveReference(reference: string, env: Environment, prefix: string): string | Refusal {
  const [, name, key] = /^\{vault:\/\/env\/([\w-]+)(?:\/([^/?#{}]+))?\}$/.exec(reference) ?? []
  if (name === undefined) {
    return {
      reason: 'has a reference that Troop cannot resolve',
      remedy: 'give the value itself, or one reference such as {vault://env/my-secret}',
    }
  }
  const variable = `${prefix}${name}`.replaceAll('-', '_').toUpperCase()
  const text = key === undefined ? env[variable] : memberOf(env[variable] ?? '', key)
  const lack = key === undefined ? 'is not set' : `is no JSON object with the text ${key}`
  return text?.trim() || { reason: `refers to ${variable}, which ${lack}`, remedy: `set ${variable}` }
}

function memberOf(json: string, key: string): string | undefined {
  try {
    const member = JSON.parse(json)[key]
    return typeof member === 'string' ? member : undefined
  } catch {
    // The error of the parser would quote the secret.
    return undefined
  }
}
