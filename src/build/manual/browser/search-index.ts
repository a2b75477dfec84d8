// Finds the sections for a name, a message or a question.
import MiniSearch, { type SearchResult } from 'minisearch'
import type { Section } from '../section.ts'

export interface Hit {
  readonly section: Section
  /** The parts at odd positions are the words that matched. */
  readonly excerpt: readonly string[]
}

/** Readers change their words sooner than they read on. */
const hitsMax = 30
/** An excerpt of this length fills about three lines. */
const excerptLength = 260
/** An excerpt shows up to this many characters before the first match. */
const leadLength = 100

/** A name such as `proxy.retry_on` is one word. */
const wordPattern = /[\p{L}\p{N}]+(?:[_.-][\p{L}\p{N}]+)*/gu
const fillers = new Set(
  'a an and are any be by can do does for how i in is it my of on or s than the to what why with'.split(' '),
)

export class SearchIndex {
  readonly #sections: readonly Section[]
  readonly #index = new MiniSearch({
    fields: ['heading', 'label', 'pageTitle', 'text'],
    tokenize: (text) => text.match(wordPattern) ?? [],
    processTerm: termsOf,
    searchOptions: {
      boost: { heading: 2, label: 2 },
      // Questions often name the gateway, whatever they are about.
      boostTerm: (term) => (['kong', 'troop'].includes(term) ? 0.2 : 1),
      prefix: (_, i, terms) => i === terms.length - 1,
      fuzzy: (term) => (term.length > 5 ? 1 : false),
    },
  })

  constructor(sections: readonly Section[]) {
    this.#sections = sections
    this.#index.addAll(sections.map((section, id) => ({ ...section, id })))
  }

  find(query: string): Hit[] {
    const sectionOf = (id: number) => this.#sections[id] as Section
    const weights = this.#sections.map((section) => weightOf(section, query.toLowerCase()))
    return this.#index
      .search(query, { boostDocument: (id) => weights[id] ?? 1 })
      .sort((one, other) => rankOf(other) - rankOf(one))
      .slice(0, hitsMax)
      .map(({ id, terms }) => ({ section: sectionOf(id), excerpt: excerptOf(sectionOf(id), terms) }))
  }
}

/** A name is found as a whole and by its parts, and "caching" finds "caches". */
function termsOf(word: string): string[] {
  const whole = word.toLowerCase()
  return [...new Set([whole, ...whole.split(/[_.-]/)])]
    .filter((term) => !fillers.has(term))
    .map((term) => term.replace(/ie[sd]$/, 'y').replace(/(?<=.{3})(ing|e[sd]?|(?<!s|http)s)$/, ''))
}

/** Literal matches come first. Few readers look for the APIs of Kong 0.8, which repeat many subjects. */
function weightOf({ url, heading, text }: Section, query: string): number {
  if (url.startsWith('reference/kong-0.8')) return 0.5
  if (heading.toLowerCase() === query) return 10
  return `${heading}\n${text}`.toLowerCase().includes(query) ? 3 : 1
}

/** One word of a question in a title must not outweigh several of its words in a text. */
function rankOf({ score, queryTerms }: SearchResult): number {
  return score * queryTerms.length
}

/** Quotes the line that has most of the terms which the heading lacks, or else the first line. */
function excerptOf({ heading, text }: Section, terms: readonly string[]): string[] {
  const lacking = terms.filter((term) => !heading.toLowerCase().includes(term))
  const countIn = (line: string) => lacking.filter((term) => line.toLowerCase().includes(term)).length
  const matchesIn = (line: string) =>
    [...line.matchAll(wordPattern)].filter(([word]) => termsOf(word).some((term) => terms.includes(term)))
  const lines = text.split('\n')
  const best = lines.reduce((best, line) => (countIn(line) > countIn(best) ? line : best))
  const start = best.lastIndexOf(' ', (matchesIn(best)[0]?.index ?? 0) - leadLength) + 1
  const whole = lines.join(' ')
  const rest = whole.length > excerptLength ? whole.slice(text.indexOf(best) + start) : whole
  const quote = rest.length > excerptLength ? rest.slice(0, excerptLength).replace(/ \S*$/, ' …') : rest
  const cuts = [0, ...matchesIn(quote).flatMap(({ index, 0: word }) => [index, index + word.length])]
  return cuts.map((cut, i) => quote.slice(cut, cuts[i + 1]))
}
