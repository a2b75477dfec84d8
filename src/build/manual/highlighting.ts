// Highlights code during the build. Only the manual's languages are loaded, since all of them take long.
import { createRequire } from 'node:module'
import { escapeHtml } from './html.ts'

/**
 * Declared here, because importing the package's own types would add the DOM types to the entire repository.
 */
interface Highlighter {
  registerLanguage(name: string, grammar: unknown): void
  getLanguage(name: string): unknown
  highlight(code: string, options: { language: string }): { value: string }
}

const require = createRequire(import.meta.url)
const hljs: Highlighter = require('highlight.js/lib/core')
const languages = 'bash dockerfile go ini json lua nginx protobuf shell sql typescript xml yaml'.split(' ')

for (const name of languages) hljs.registerLanguage(name, require(`highlight.js/lib/languages/${name}`))

/** Returns HTML. Code in another language stays plain. */
export function highlight(code: string, language = ''): string {
  return hljs.getLanguage(language) ? hljs.highlight(code, { language }).value : escapeHtml(code)
}
