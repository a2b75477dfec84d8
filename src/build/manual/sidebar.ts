// Makes the sidebar from docs/README.md. Each of its lists and each row of its table is a group of links.
import { type MarkedToken, marked, type Token } from 'marked'
import { type Page, textOf, urlOf } from './page.ts'

export interface Link {
  readonly url: string
  readonly label: string
}

export interface LinkGroup {
  /** The group stands under this heading of the second level. */
  readonly chapter: string
  readonly title: string
  readonly links: readonly Link[]
}

export function sidebarOf(contents: string, pages: readonly Page[]): LinkGroup[] {
  const headings = new Map(pages.flatMap(({ sections }) => sections).map((one) => [one.url, one.heading]))
  // A label such as "of consumers" continues the one before it, so the target's heading takes its place.
  const standAlone = ({ url, label }: Link, i: number) => ({
    url,
    label: (i > 0 && headings.get(url)) || label,
  })
  const linksOf = (tokens: Token[]) => linksIn(tokens).map(standAlone)
  const groups: LinkGroup[] = []
  let chapter = ''
  let title = ''
  for (const token of marked.lexer(contents) as MarkedToken[]) {
    if (token.type === 'heading') {
      title = textOf(token)
      if (token.depth <= 2) chapter = title
    } else if (token.type === 'list') {
      groups.push({ chapter, title, links: token.items.flatMap(({ tokens }) => linksOf(tokens)) })
    } else if (token.type === 'table') {
      for (const [subject, cell] of token.rows)
        groups.push({ chapter, title: subject?.text ?? title, links: linksOf(cell?.tokens ?? []) })
    }
  }
  const plugins = pages.filter(({ url }) => url.startsWith('reference/plugins/'))
  const links = plugins.map(({ url, title }) => ({ url, label: title }))
  links.sort((a, b) => a.label.localeCompare(b.label, 'en'))
  return [...groups, { chapter: 'Reference', title: 'Plugins from A to Z', links }]
}

function linksIn(tokens: Token[]): Link[] {
  const links: Link[] = []
  marked.walkTokens(tokens, (token) => {
    if (token.type === 'link') links.push({ url: urlOf(token.href), label: textOf(token) })
  })
  return links
}
