// The script of each page: the search, whose results take the place of the text, and the menu for phones.
import type { Section } from '../section.ts'
import { type Hit, SearchIndex } from './search-index.ts'

/** sections.js defines this variable. */
declare const manualSections: readonly Section[]

const root = new URL('.', (document.currentScript as HTMLScriptElement).src)
const field = find('header input') as HTMLInputElement
const menu = find('header button')
const results = find('.results')
const loaded: { index?: Promise<SearchIndex> } = {}
const savedScroll = { top: 0 }

menu.addEventListener('click', () => {
  menu.ariaExpanded = String(menu.ariaExpanded !== 'true')
})
field.addEventListener('input', search)
find('header form').addEventListener('submit', async (event) => {
  event.preventDefault()
  await search()
  if (!results.hidden) results.querySelector('a')?.click()
})
// A link to a heading of this page loads no document, so the text has to come back first.
find('.columns').addEventListener('click', ({ target, ctrlKey, metaKey }) => {
  if ((target as Element).closest('a')?.pathname === location.pathname && !ctrlKey && !metaKey) showText()
})
addEventListener('keydown', onKey)
revealCurrentLink()
openNamedPlugin()

function onKey(event: KeyboardEvent): void {
  if (event.isComposing) return
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key]
  // Speech input would set off a shortcut without a modifier (WCAG 2.1.4).
  if (event.key === 'k' && (event.ctrlKey || event.metaKey)) field.focus()
  else if (event.key === 'Escape') showText()
  else if (step && !results.hidden) {
    const stops: HTMLElement[] = [field, ...results.querySelectorAll('a')]
    stops[stops.indexOf(event.target as HTMLElement) + step]?.focus()
  } else return
  event.preventDefault()
}

function showText(): void {
  field.value = ''
  showResults(false)
  menu.ariaExpanded = 'false'
}

function showResults(areShown: boolean): void {
  if (results.hidden) savedScroll.top = scrollY
  results.hidden = !areShown
  scrollTo(areShown ? { top: 0 } : savedScroll)
}

async function search(): Promise<void> {
  showResults(field.value.trim() !== '')
  if (results.hidden) return
  menu.ariaExpanded = 'false'
  const status = find('[role=status]')
  status.textContent = 'Searching…'
  try {
    loaded.index ??= loadIndex()
    const hits = (await loaded.index).find(field.value.trim())
    find('.results ol').replaceChildren(...hits.map(itemOf))
    status.textContent =
      hits.length > 0 ? 'Press Enter to open the first result.' : 'No results. Try different keywords.'
  } catch {
    delete loaded.index
    status.textContent = 'The search could not be loaded. Press Enter to try again.'
  }
}

async function loadIndex(): Promise<SearchIndex> {
  const src = new URL('sections.js', root).href
  await new Promise((onload, onerror) => {
    document.head.append(Object.assign(element('script'), { src, onload, onerror }))
  })
  return new SearchIndex(manualSections)
}

function itemOf({ section: { url, pageTitle, heading, depth }, excerpt }: Hit): HTMLElement {
  const link = element('a', depth === 1 ? heading : `${pageTitle} › ${heading}`)
  link.setAttribute('href', new URL(url, root).href)
  const parts = excerpt.map((part, i) => (i % 2 === 1 ? element('mark', part) : part))
  return element('li', link, element('p', ...parts))
}

function revealCurrentLink(): void {
  const sidebar = find('.sidebar')
  const link = sidebar.querySelector<HTMLElement>('[aria-current]')
  if (link) sidebar.scrollTop = link.offsetTop - sidebar.clientHeight / 2
}

/** The Admin UI opens the list of plugins with `?plugin=<name>`. For a custom plugin, the list stays. */
function openNamedPlugin(): void {
  const name = new URLSearchParams(location.search).get('plugin')
  const links = document.querySelectorAll<HTMLAnchorElement>('article a[href^="plugins/"]')
  const link = [...links].find(({ href, hash }) => href.endsWith(`/${name}.html`) || hash === `#${name}`)
  if (link) location.replace(link.hash ? link.href : `${link.href}#fields`)
}

function element(tag: string, ...children: (Node | string)[]): HTMLElement {
  const created = document.createElement(tag)
  created.append(...children)
  return created
}

/** Returns an element that layout.ts puts on every page. */
function find(selector: string): HTMLElement {
  return document.querySelector(selector) as HTMLElement
}
