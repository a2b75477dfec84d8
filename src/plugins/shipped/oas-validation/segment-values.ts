// Splits a path segment into the values of its parameters. With several, as in `{name}.{ext}`, there can be
// more than one way.

/**
 * Returns the start and end offsets of each path parameter. No parameter is empty.
 * @param texts  the literal text around the parameters, such as `['', '.', '']`
 */
export type Split = (texts: readonly string[], segment: string) => (readonly [number, number])[] | undefined

/** All values but the last are as short as possible. */
export const splitEarly: Split = (texts, segment) =>
  splitFromStart(texts, segment, (text, start) => segment.indexOf(text, start + 1))

/**
 * All values but the first are as short as possible, as in FastAPI and Spring. Between parameters that have
 * no separator, a `;` or `.` starts a value in the `matrix` or `label` style.
 */
export const splitLikeServices: Split = (texts, segment) => {
  if (!texts.slice(1, -1).includes('')) return splitLate(texts, segment)
  const findEnd = (text: string, start: number) =>
    (text ? [text] : [';', '.', '']).map((one) => segment.indexOf(one, start + 1)).find((at) => at >= 0) ?? -1
  return splitFromStart(texts, segment, findEnd) ?? splitEarly(texts, segment)
}

function splitLate(texts: readonly string[], segment: string): ReturnType<Split> {
  const reverse = (text: string) => [...text].reverse().join('')
  const reversed = splitEarly(texts.map(reverse).reverse(), reverse(segment))
  return reversed?.map(([start, end]) => [segment.length - end, segment.length - start] as const).reverse()
}

function splitFromStart(
  texts: readonly string[],
  segment: string,
  findEnd: (text: string, start: number) => number,
): ReturnType<Split> {
  const [first = '', last = ''] = [texts[0], texts.at(-1)]
  if (!segment.startsWith(first) || !segment.endsWith(last)) return undefined
  const ranges: [number, number][] = []
  let start = first.length
  for (const text of texts.slice(1, -1)) {
    const end = findEnd(text, start)
    if (end < 0) return undefined
    ranges.push([start, end])
    start = end + text.length
  }
  const end = segment.length - last.length
  return start < end ? [...ranges, [start, end]] : undefined
}
