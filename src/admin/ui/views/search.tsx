// The results of the search field.
import { useEffect } from 'preact/hooks'
import { Failure, LoadingSkeleton, Section } from '../parts/view-heading.tsx'
import { focusRow, focusSearch } from '../state/keyboard.ts'
import { useLoad } from '../state/loading.ts'
import { currentLocation, go, hrefWith } from '../state/page-location.ts'
import { counted } from '../words/numbers.ts'
import { findResults, type Result } from './search-results.ts'

export function SearchView() {
  const { q = '', open } = currentLocation.value.query
  const { data, error } = useLoad(async () => ({ q, ...(await findResults(q)) }), [q])
  const { found = [], commands = [], words = [] } = data ?? {}
  const first = found[0] ?? commands[0]
  useEffect(() => {
    document.title = `${q || 'Search'} · Troop`
    if (!open || data?.q !== q) return
    go(hrefWith({ open: null }), 'replace')
    if (first) go(first.link)
  }, [q, open, data])
  const list = (results: readonly Result[]) => (
    <ul class="found">
      {results.map((result) => {
        const [text, detail] = result.describe()
        return (
          <li key={result.link} class={result === first ? 'pick' : undefined}>
            <a data-row href={result.link} onKeyDown={moveFocus}>
              <span class="soft">{result.kind}</span>
              <b>{highlightWords(text, words)}</b>
              <span class="soft detail">{detail}</span>
            </a>
          </li>
        )
      })}
    </ul>
  )
  return (
    <>
      <div role="status" class={first || !data ? 'hidden' : 'reading'}>
        <h1>
          {first || !data ? counted(found.length + commands.length, 'result') : `Nothing matches “${data.q}”`}
        </h1>
        {data && !first && /^\s*[\da-f]{32}\s*$/i.test(data.q) && (
          <p>
            If this is a request ID, either the request succeeded, or its node has discarded the record or is
            not responding. You may still find it in that node's log.
          </p>
        )}
      </div>
      <Failure error={error} />
      {!data && !error && <LoadingSkeleton what="The list of results" />}
      {found.length > 0 && <section aria-label="Results">{list(found)}</section>}
      {commands.length > 0 && <Section title="Commands">{list(commands)}</Section>}
      {data && (
        <p class="under">
          <kbd>↑</kbd> <kbd>↓</kbd> to select, <kbd>Enter</kbd> to open, <kbd>Esc</kbd> to go back. You can
          also search for addresses, failed request IDs, change numbers and URLs. Commands: <code>add</code>,{' '}
          <code>explain</code>, <code>drain</code>, <code>remove</code>.
        </p>
      )}
    </>
  )
}

function moveFocus(event: KeyboardEvent): void {
  if (event.key === 'Escape')
    document.querySelector('#find')?.dispatchEvent(new KeyboardEvent('keydown', event))
  else if (event.key === 'ArrowDown') focusRow(1)
  else if (event.key !== 'ArrowUp') return
  else if (!focusRow(-1)) focusSearch()
  event.preventDefault()
}

function highlightWords(text: string, words: readonly string[]) {
  if (words.length === 0) return text
  const pattern = new RegExp(
    `(${words.map((word) => word.replace(/[^\w]/g, (sign) => `\\u${sign.charCodeAt(0).toString(16).padStart(4, '0')}`)).join('|')})`,
    'i',
  )
  return text.split(pattern).map((part, i) => (i % 2 === 1 ? <mark key={i}>{part}</mark> : part))
}
