// The bar above all views, and the notices about an unreachable node or database.
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { rightOf, roleNames, roles } from '../../../reports/users.ts'
import { kindOfPath, listedKinds, pluralOf } from '../kinds.ts'
import { authError, copyPosition } from '../state/admin-client.ts'
import { caller, canManageUsers } from '../state/caller.ts'
import {
  cluster,
  failedNodes,
  inSyncCount,
  isDatastoreUnreachable,
  laggingNodes,
  nodes,
  nodeUnreachableSince,
  ownNode,
  resumedNodes,
} from '../state/cluster.ts'
import { focusRow } from '../state/keyboard.ts'
import { currentLocation, go, href, hrefWith } from '../state/page-location.ts'
import { canRead } from '../state/rights.ts'
import { rememberRequest } from '../state/typed-request.ts'
import { parseRequest, withoutSecrets } from '../words/curl.ts'
import { nodeName } from '../words/node-name.ts'
import { ago, capitalized, formatTimeWithSeconds } from '../words/numbers.ts'
import { bareName } from '../words/user-change.ts'
import { Time } from './view-heading.tsx'

const barViews = ['cluster', 'routes', 'services', 'consumers', 'plugins', 'upstreams', 'explain', 'history']
/** Views without a link of their own, and the link that is highlighted for them. */
const shownAs = new Map(Object.entries({ '': 'cluster', start: 'cluster', undo: 'history' }))

const curlCommand = /^\s*(explain\s+|\$ )?curl\s+(-|\S*[:/])/i
/** A URL with a query or a login. */
const urlWithSecrets = /\?[^\s=]+=|:\/\/[^/\s]*@/

export function Bar() {
  const [, first = ''] = currentLocation.value.path.split('/')
  const current = shownAs.get(first) ?? first
  const views = canManageUsers.value && !authError.value ? [...barViews, 'users'] : barViews
  const hasNoRole = !canRead.value && !authError.value
  // Only a phone has the menu button. Wider screens always show the links.
  const [isMenuOpen, setMenuOpen] = useState(false)
  useEffect(() => setMenuOpen(false), [currentLocation.value.path])
  const menuButton = useRef<HTMLButtonElement>(null)
  // A link to the current view does not change the path. Closing hides that link, so the focus must move.
  const closeMenu = () => {
    if (isMenuOpen) menuButton.current?.focus()
    setMenuOpen(false)
  }
  useLayoutEffect(() => {
    if (!isMenuOpen) return undefined
    const closeOnEscape = ({ key }: KeyboardEvent) => key === 'Escape' && closeMenu()
    addEventListener('keydown', closeOnEscape)
    return () => removeEventListener('keydown', closeOnEscape)
  }, [isMenuOpen])
  return (
    <header class="bar">
      <div>
        <a class="name" href={href('/')}>
          Troop
        </a>
        {!hasNoRole && (
          <button
            type="button"
            class="menu"
            ref={menuButton}
            aria-expanded={isMenuOpen}
            onClick={() => setMenuOpen(!isMenuOpen)}
          >
            Menu
          </button>
        )}
        <nav aria-label="Views" hidden={hasNoRole}>
          <ul>
            {views.map((view) => (
              <li key={view}>
                <a
                  href={href(`/${view}`)}
                  aria-current={view === current ? 'page' : undefined}
                  onClick={closeMenu}
                >
                  {capitalized(view)}
                </a>
              </li>
            ))}
          </ul>
        </nav>
        <div role="status" class="state">
          {!authError.value && !hasNoRole && <State />}
        </div>
        {!authError.value && <Caller />}
      </div>
      {!hasNoRole && (
        <div>
          <MoreViews current={current} onChoose={closeMenu} />
          <SearchField />
        </div>
      )}
    </header>
  )
}

/** Links to the views that do not fit in the first row. */
function MoreViews({ current, onChoose }: { readonly current: string; readonly onChoose: () => void }) {
  const lists = listedKinds.filter(({ path }) => !barViews.includes(path))
  const views = [...lists.map((kind) => [kind.path, capitalized(pluralOf(kind))]), ['file', 'Apply a file']]
  return (
    <nav class="kinds" aria-label="More configuration">
      {views.map(([view, label]) => (
        <a
          key={view}
          href={href(`/${view}`)}
          aria-current={view === current ? 'page' : undefined}
          onClick={onChoose}
        >
          {label}
        </a>
      ))}
    </nav>
  )
}

/** Filters a list or the history; in other views, its results replace the content. */
function SearchField() {
  const { path, query } = currentLocation.value
  /** The view to which Esc leads back. */
  const origin = useRef(href('/'))
  const list = path.slice(1)
  const kind = kindOfPath(list)
  const scope = list === 'history' ? 'Changes' : kind && capitalized(pluralOf(kind))
  const isSearching = path === '/search'
  /**
   * A pasted curl command or URL can contain credentials. So the text stays in component state, and the
   * page's URL only gets the sanitized `q`.
   */
  const [command, setCommand] = useState<{ readonly text: string; readonly q: string }>()
  const shown = command && command.q === query.q ? command.text : query.q
  const search = (text: string) => {
    setCommand(undefined)
    if (curlCommand.test(text) || urlWithSecrets.test(text)) searchCommand(text)
    else if (scope) go(hrefWith({ q: text || null, before: null, change: null }), 'replace')
    else if (isSearching) go(href('/search', { q: text }), 'replace')
    else searchEverywhere(text)
  }
  const searchCommand = (text: string) => {
    const pasted = parseRequest(text.replace(/^\s*explain\s+/i, ''))
    const rest = curlCommand.test(text) ? 'curl' : withoutSecrets(text)
    const q = pasted ? `${pasted.method} ${rememberRequest(pasted)}` : rest
    setCommand({ text, q })
    if (isSearching) go(href('/search', { q }), 'replace')
    else searchEverywhere(q)
  }
  const searchEverywhere = (text: string) => {
    origin.current = hrefWith({})
    go(href('/search', { q: text }))
  }
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key === 'Escape' && isSearching) go(origin.current, 'replace')
    else if (event.key === 'ArrowDown') focusRow(1)
    else if (event.key === 'Backspace' && scope && !query.q && !event.repeat) searchEverywhere('')
    else return
    event.preventDefault()
  }
  const open = (event: Event) => {
    event.preventDefault()
    // The results may be stale. `open` makes the view open its first result once the search has ended.
    if (isSearching) go(hrefWith({ open: true }), 'replace')
    else focusRow(1)
  }
  return (
    <search>
      <form class="find" onSubmit={open}>
        <label for="find" class={scope ? undefined : 'hidden'}>
          {scope ?? 'Search'}
        </label>
        <input
          id="find"
          type="search"
          autocomplete="off"
          spellcheck={false}
          placeholder={
            scope
              ? list === 'history'
                ? 'name or by:author'
                : 'name or tag:shop'
              : 'Search or type a command'
          }
          value={scope || isSearching ? (shown ?? '') : ''}
          onInput={(event) => search(event.currentTarget.value)}
          onKeyDown={onKeyDown}
        />
        <kbd>/</kbd>
      </form>
    </search>
  )
}

function Caller() {
  if (!caller.value) return null
  const { name, kind, roles: held } = caller.value
  const shown = name === null ? 'a token' : kind === 'token' ? `token ${name}` : bareName(name)
  const highest = roleNames.find((role) => roles[role].right === rightOf(held))
  return (
    <p class="caller" title={shown}>
      <span class="hidden">Signed in as </span>
      <b>{shown}</b> <span class="soft">{highest ?? 'no role'}</span>
    </p>
  )
}

function State() {
  const since = nodeUnreachableSince.value
  const hasWarning = laggingNodes.value.length > 0 || resumedNodes.value.length > 0
  const count = `${inSyncCount.value} of ${nodes.value.length}`
  const agree = ` ${nodes.value.length === 1 ? 'node' : 'nodes'} in sync`
  const link = (tone: string, first: string, rest: string) => (
    <a class={tone} href={href('/cluster')}>
      {tone === 'soft' ? first : <b>{first}</b>}
      <span class="wide">{rest}</span>
    </a>
  )
  if (since !== undefined) return link('warn', '! No response', ` since ${formatTimeWithSeconds(since)}`)
  if (!cluster.value) return null
  if (failedNodes.value.length > 0) return link('fail', `× ${count}`, agree)
  return hasWarning ? link('warn', `! ${count}`, agree) : link('soft', count, agree)
}

export function Notices() {
  const since = nodeUnreachableSince.value
  const others = nodes.value.filter(
    (node) => node !== ownNode.value && node.status === 'alive' && node.admin_url,
  )
  if (since !== undefined)
    return (
      <div class="notice" role="alert">
        <h2 class="warn">! {ownNode.value ? nodeName(ownNode.value.name) : 'The node'} is not responding.</h2>
        <p class="soft">
          This page was last updated at <Time at={since} />, <b aria-live="off">{ago(since)}</b>.{' '}
          {others.slice(0, 5).map(({ name, admin_url }) => (
            <a key={name} class="other" href={`${admin_url}/${hrefWith({})}`}>
              Open this page on {nodeName(name)}
            </a>
          ))}
          {others.length === 0 && 'No address is available for any other node.'}
        </p>
      </div>
    )
  if (!isDatastoreUnreachable.value && copyPosition.value === undefined) return null
  return (
    <div class="notice" role="alert">
      <h2 class="fail">× Postgres is unreachable.</h2>
      <p class="soft">
        Nodes continue to serve traffic at change {cluster.value?.head}, but the configuration cannot be
        changed. Retrying every 2 seconds.
      </p>
      {copyPosition.value !== undefined && (
        <p>The Admin UI is showing this node's local copy, as of change {copyPosition.value}.</p>
      )}
    </div>
  )
}
