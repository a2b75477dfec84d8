// Builds the sidebar from docs/README.md. Each of its lists and each row of its table is a group of links.
import { type MarkedToken, marked, type Token } from 'marked'
import { type Page, textOf, urlOf } from './page.ts'

export interface Link {
  readonly url: string
  readonly label: string
  /** Search terms for the target: the whole list item, or in the table the link's label and title. */
  readonly keywords: string
}

export interface LinkGroup {
  /** The level-2 heading that the group appears under. */
  readonly chapter: string
  readonly title: string
  readonly links: readonly Link[]
}

export function sidebarOf(contents: string, pages: readonly Page[]): LinkGroup[] {
  const groups: LinkGroup[] = []
  let chapter = ''
  let title = ''
  for (const token of marked.lexer(contents) as MarkedToken[]) {
    if (token.type === 'heading') {
      title = textOf(token)
      if (token.depth <= 2) chapter = title
    } else if (token.type === 'list') {
      groups.push({
        chapter,
        title,
        links: token.items.flatMap((item) => linksIn(item.tokens, textOf(item))),
      })
    } else if (token.type === 'table') {
      for (const [subject, cell] of token.rows)
        groups.push({ chapter, title: subject?.text ?? title, links: linksIn(cell?.tokens ?? []) })
    }
  }
  const plugins = pages.filter(({ url }) => url.startsWith('reference/plugins/'))
  const links = plugins.map(({ url, title }) => ({ url, label: title, keywords: title }))
  links.sort((a, b) => a.label.localeCompare(b.label, 'en'))
  return [...groups, { chapter: 'Reference', title: 'Plugins A–Z', links }]
}

function linksIn(tokens: Token[], description?: string): Link[] {
  const links: Link[] = []
  marked.walkTokens(tokens, (token) => {
    if (token.type !== 'link') return
    const label = textOf(token)
    links.push({ url: urlOf(token.href), label, keywords: description ?? `${label} ${token.title ?? ''}` })
  })
  return links
}
