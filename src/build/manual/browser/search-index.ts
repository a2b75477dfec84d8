// Finds the sections for a name, a message or a question.
import MiniSearch, { type SearchResult } from 'minisearch'
import type { Section } from '../section.ts'
import { noise, termsOf, wordPattern, wordsOf } from './search-terms.ts'

export interface Hit {
  readonly section: Section
  /** The parts at odd positions are the words that matched. */
  readonly excerpt: readonly string[]
}

/** Readers would rather change their query than read more results than this. */
const hitsMax = 30
/** An excerpt of this length fills about three lines. */
const excerptLength = 260
/** An excerpt shows up to this many characters before the first match. */
const leadLength = 100

/** These pages mention almost every subject, but rarely answer a question about it. */
const listPages = /^reference\/(kong-differences|lua-reference|metrics|upgrades)\./

export class SearchIndex {
  readonly #sections: readonly Section[]
  readonly #index = new MiniSearch({
    fields: ['heading', 'label', 'pageTitle', 'text'],
    tokenize: wordsOf,
    processTerm: termsOf,
    searchOptions: {
      boost: { heading: 2, label: 1.3, pageTitle: 0.7 },
      boostTerm: (term) => (noise.has(term) ? 0.5 : 1),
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

/** Literal matches come first. Few readers look for the APIs of Kong 0.8, which repeat many subjects. */
function weightOf({ url, heading, text }: Section, query: string): number {
  if (url.startsWith('reference/kong-0.8')) return 0.5
  if (heading.toLowerCase() === query) return 10
  const pageWeight = listPages.test(url) ? 0.5 : url.startsWith('guides/troubleshooting') ? 1.2 : 1
  if (!`${heading}\n${text}`.toLowerCase().includes(query)) return pageWeight
  // A literal match of four words or more is probably a pasted message.
  return pageWeight * (query.split(' ').length > 3 ? 10 : 3)
}

/**
 * One word of a question in a title must not outweigh several of its words in a text. MiniSearch multiplies
 * the score by the number of matched terms, noise included, so that factor is replaced.
 */
function rankOf({ score, queryTerms }: SearchResult): number {
  const meaningful = queryTerms.filter((term) => !noise.has(term)).length
  return (score / queryTerms.length) * (meaningful + 0.5) ** 2
}

/** Quotes the line that has most of the terms which the heading lacks, or else the first line. */
function excerptOf({ heading, text }: Section, terms: readonly string[]): string[] {
  const foundIn = (line: string) =>
    [...new Set(wordsOf(line).flatMap(termsOf))].filter((term) => terms.includes(term))
  const inHeading = foundIn(heading)
  const countIn = (line: string) => foundIn(line).filter((term) => !inHeading.includes(term)).length
  const matchesIn = (line: string) =>
    [...line.matchAll(wordPattern)].filter(([word]) => termsOf(word).some((term) => terms.includes(term)))
  const lines = text.split('\n')
  const counts = lines.map(countIn)
  const best = lines[counts.indexOf(Math.max(...counts))] as string
  const start = best.lastIndexOf(' ', (matchesIn(best)[0]?.index ?? 0) - leadLength) + 1
  const fullText = lines.join(' ')
  const rest = fullText.length > excerptLength ? fullText.slice(text.indexOf(best) + start) : fullText
  const quote = rest.length > excerptLength ? rest.slice(0, excerptLength).replace(/ \S*$/, ' …') : rest
  const cuts = [0, ...matchesIn(quote).flatMap(({ index, 0: word }) => [index, index + word.length])]
  return cuts.map((cut, i) => quote.slice(cut, cuts[i + 1]))
}
