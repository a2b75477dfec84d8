// Finds vault references inside a longer string. migrations/gateway/0034_transformer_references.ts has the
// same pattern.

const reference = /(\{vault:\/\/[^\s{}]+\})/

/** Returns the pieces of `text`. Those with an odd index are references. */
export function splitAtReferences(text: string): string[] {
  return text.split(reference)
}

export function referencesIn(text: string): string[] {
  return splitAtReferences(text).filter((_, i) => i % 2 === 1)
}
