// Parses and prints comma-separated lists. White space and empty elements are ignored.

/** `a, b,` becomes `a` and `b`. */
export function splitList(text: string): string[] {
  return cleanList(text.split(','))
}

export function cleanList(elements: readonly string[]): string[] {
  return elements.map((element) => element.trim()).filter((element) => element !== '')
}

/** For example `a, b and c`. */
export function joinWithAnd(elements: readonly string[]): string {
  return elements.length < 2
    ? elements.join('')
    : `${elements.slice(0, -1).join(', ')} and ${elements.at(-1)}`
}
