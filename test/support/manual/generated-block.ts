// Parts of a page that are generated, between two markers that stay in it.

/**
 * Replaces the text between `<!-- <source>, by "npm run docs" -->` and the next `<!-- end -->`.
 * @throws {Error} if the page lacks these markers
 */
export function fillBlock(page: string, source: string, text: string): string {
  const [from, to] = locateBlock(page, source)
  return `${page.slice(0, from)}\n\n${text}\n\n${page.slice(to)}`
}

function locateBlock(page: string, source: string): [from: number, to: number] {
  const begin = beginOf(source)
  const from = page.indexOf(begin) + begin.length
  const to = page.indexOf('<!-- end -->', from)
  if (!page.includes(begin) || to < 0)
    throw new Error(`no place for ${source}: expected ${begin} … <!-- end -->`)
  return [from, to]
}

function beginOf(source: string): string {
  return `<!-- ${source}, by "npm run docs" -->`
}
