// Turns one file of Markdown into HTML, and into sections for the search.
import { posix } from 'node:path'
import Slugger from 'github-slugger'
import { Marked, type MarkedToken, Renderer, type RendererObject, type Token } from 'marked'
import { highlight } from './highlighting.ts'
import { escapeHtml } from './html.ts'
import type { Section } from './section.ts'

/** All paths start at docs/, which is the root of the site. */
export interface Page {
  readonly url: string
  readonly title: string
  readonly html: string
  readonly sections: readonly Section[]
  /** The page links to these files, which are not Markdown. */
  readonly files: readonly string[]
  readonly pictures: readonly string[]
}

/** Matches a paragraph of lines such as `<a id="old-anchor"></a>`, the previous anchors of a heading. */
const aliasesPattern = /^(<a id="[\p{L}\p{N}_-]+"><\/a>\n?)+$/u

export function parsePage(path: string, markdown: string): Page {
  const slugger = new Slugger()
  const anchors = new Map<Token, string>()
  const files: string[] = []
  const pictures: string[] = []
  const fromRoot = (href: string) => posix.join(posix.dirname(path), href.replace(/#.*/, ''))
  const marked = new Marked({ renderer: rendererFor(anchors) })
  const tokens = marked.lexer(markdown)
  marked.walkTokens(tokens, (token) => {
    if (token.type === 'heading') anchors.set(token, slugger.slug(textOf(token)))
    if (token.type === 'image') pictures.push(fromRoot(token.href))
    if (token.type !== 'link' || /^([a-z]+:|#)/.test(token.href)) return
    if (!/\.md(#|$)/.test(token.href)) files.push(fromRoot(token.href))
    token.href = urlOf(token.href)
  })
  const url = urlOf(path)
  const sections = sectionsOf(url, tokens, anchors)
  return { url, title: sections[0]?.heading ?? path, html: marked.parser(tokens), sections, files, pictures }
}

/** For example, `../lua.md#limits` becomes `../lua.html#limits`. */
export function urlOf(href: string): string {
  return href.replace(/\bREADME\.md/, 'index.md').replace(/(\.md)?(#.*)?$/, '.html$2')
}

/** Code and tables can scroll sideways, so the keyboard must be able to reach them. */
function rendererFor(anchors: ReadonlyMap<Token, string>): RendererObject {
  return {
    heading(token) {
      const [tag, id] = [`h${token.depth}`, anchors.get(token)]
      return `<${tag} id="${id}"><a href="#${id}">${this.parser.parseInline(token.tokens)}</a></${tag}>\n`
    },
    paragraph: ({ text }) => aliasesPattern.test(text) && `${text}\n`,
    code: ({ text, lang }) => `<pre tabindex="0"><code>${highlight(text, lang)}</code></pre>\n`,
    table(token) {
      // A phone shows the cells of a row below each other, each with the name of its column.
      const labels = token.header.map(({ tokens }) => escapeHtml(lineOf(tokens)))
      let cells = 0
      const table = Renderer.prototype.table
        .call(this, token)
        .replaceAll('<td', () => `<td data-label="${labels[cells++ % labels.length]}"`)
        .replaceAll('<th></th>', '<td></td>')
      return `<div class="table" tabindex="0">${table}</div>\n`
    },
    // Apart from aliases and comments, the manual has no HTML: `<name>` is a placeholder and must be visible.
    html: ({ text }) => escapeHtml(text.replace(/<!--.*?-->/gs, '')),
  }
}

function sectionsOf(url: string, tokens: readonly Token[], anchors: ReadonlyMap<Token, string>): Section[] {
  const headings = tokens.flatMap((token, at) =>
    token.type === 'heading'
      ? { at, heading: textOf(token), depth: token.depth, id: anchors.get(token) }
      : [],
  )
  return headings.map(({ at, heading, depth, id }, i) => ({
    url: i === 0 ? url : `${url}#${id}`,
    pageTitle: headings[0]?.heading ?? heading,
    heading,
    depth,
    text: tokens
      .slice(at + 1, headings[i + 1]?.at)
      .map(textOf)
      .filter(Boolean)
      .join('\n'),
  }))
}

export function textOf(given: Token): string {
  const token = given as MarkedToken
  if (token.type === 'html' || aliasesPattern.test(token.raw)) return ''
  if (token.type === 'list') return token.items.map(textOf).join('\n')
  if (token.type === 'table')
    return token.rows.map((row) => row.map(({ tokens }) => lineOf(tokens)).join(' · ')).join('\n')
  if ('tokens' in token && token.tokens) return lineOf(token.tokens)
  return 'text' in token ? token.text : ''
}

function lineOf(tokens: readonly Token[]): string {
  return tokens.map(textOf).join('').replaceAll('\n', ' ')
}
