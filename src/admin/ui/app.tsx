// The Admin UI's layout, and the view for each URL.

import { useEffect, useLayoutEffect, useRef } from 'preact/hooks'
import { readCredentialEntities } from './forms/schema.ts'
import { credentials, kindOfPath, kindOfView, setCredentials, upstreams } from './kinds.ts'
import { Bar, Notices } from './parts/bar.tsx'
import { LoadingSkeleton, ViewHeading } from './parts/view-heading.tsx'
import { authError, token } from './state/admin-client.ts'
import { caller, canManageUsers, signOut } from './state/caller.ts'
import { nodeUnreachableSince } from './state/cluster.ts'
import { hasSingleKeys, setSingleKeys } from './state/keyboard.ts'
import { useLoad } from './state/loading.ts'
import { currentLocation, href } from './state/page-location.ts'
import { canRead, canWriteKind, right } from './state/rights.ts'
import { AccessDeniedView } from './views/access-denied.tsx'
import { ClusterView } from './views/cluster.tsx'
import { EditView } from './views/edit.tsx'
import { ExplainView } from './views/explain.tsx'
import { acceptDroppedFiles, FileView } from './views/file.tsx'
import { HistoryView } from './views/history.tsx'
import { ListView } from './views/list.tsx'
import { SearchView } from './views/search.tsx'
import { SignInView } from './views/sign-in.tsx'
import { HomeView, StartView } from './views/start.tsx'
import { UndoView } from './views/undo.tsx'
import { UpstreamView } from './views/upstream.tsx'
import { UserView } from './views/user.tsx'
import { UsersView } from './views/users.tsx'

const views = new Map([
  ['/', HomeView],
  ['/start', StartView],
  ['/cluster', ClusterView],
  ['/explain', ExplainView],
  ['/history', HistoryView],
  ['/search', SearchView],
  ['/file', FileView],
  ['/undo', UndoView],
])

export function App() {
  const { path } = currentLocation.value
  const main = useRef<HTMLElement>(null)
  const shownPath = useRef(path)
  // Most views show or link to credentials, so they wait until the credential types are loaded. After an
  // error, they render without them.
  const kinds = useLoad(loadCredentialKinds, [canRead.value])
  useEffect(acceptDroppedFiles, [])
  // On navigation, reset scroll and focus as a page load would. Focus stays put while someone types into the
  // search field.
  useLayoutEffect(() => {
    if (shownPath.current === path) return
    shownPath.current = path
    scrollTo(0, 0)
    if (path !== '/search') main.current?.focus({ preventScroll: true })
  }, [path])
  return (
    <>
      <button type="button" class="skip" onClick={() => main.current?.focus()}>
        Skip to content
      </button>
      <Bar />
      <main
        ref={main}
        tabIndex={-1}
        class={nodeUnreachableSince.value === undefined ? undefined : 'outdated'}
      >
        {authError.value ? <SignInView denial={authError.value} /> : <Notices />}
        {/* Hidden, not removed, so that forms keep what was typed. */}
        <div hidden={authError.value !== undefined} key={path}>
          {kinds.data || kinds.error ? <View path={path} /> : <LoadingSkeleton what="The page" />}
        </div>
      </main>
      <Footer />
    </>
  )
}

/**
 * Loads the credential types once. This runs again after each sign-in, but the objects must stay the same,
 * since open forms refer to them.
 */
async function loadCredentialKinds(): Promise<true> {
  if (canRead.peek() && credentials.peek().length === 0) setCredentials((await readCredentialEntities()).data)
  return true
}

function View({ path }: { readonly path: string }) {
  const [, list, key, inner, innerKey] = path.split('/')
  if (list === 'users' && canRead.value) return <UserViews item={key} />
  const isForWriters = /^\/(start|undo)$|\/new$/.test(path)
  if (!canRead.value || (isForWriters && !canWriteKind(kindOfView(path))))
    return <AccessDeniedView needs="admin" />
  const Fixed = views.get(path)
  if (Fixed) return <Fixed />
  const kind = kindOfPath(list)
  const innerKind = kind && kindOfPath(inner, kind)
  if (kind && !key) return <ListView kind={kind} />
  if (kind === upstreams && key && key !== 'new' && !inner) return <UpstreamView upstream={key} />
  if (kind && key && (!inner || inner === 'edit'))
    return <EditView kind={kind} list={`/${list}`} item={key} />
  if (innerKind && innerKey)
    return <EditView kind={innerKind} list={`/${list}/${key}/${inner}`} item={innerKey} />
  return (
    <ViewHeading headline="Page not found">
      <a href={href('/')}>View the cluster</a>
    </ViewHeading>
  )
}

function UserViews({ item }: { readonly item: string | undefined }) {
  if (caller.value === undefined) return <LoadingSkeleton what="The page" />
  if (caller.value === null)
    return (
      <ViewHeading headline="Users are not enabled on this node">
        Set <code>enforce_rbac</code> to enable users and roles. <a href={href('/')}>View the cluster</a>
      </ViewHeading>
    )
  if (!canManageUsers.value) return <AccessDeniedView needs="super-admin" />
  return item ? <UserView item={item} /> : <UsersView />
}

function Footer() {
  return (
    <footer>
      <a class="link" href="manual/" target="_blank" rel="noopener">
        Manual
      </a>
      <label class="wide" hidden={!canRead.value}>
        <input
          type="checkbox"
          checked={hasSingleKeys.value}
          onChange={(event) => setSingleKeys(event.currentTarget.checked)}
        />
        <span>
          Keyboard shortcuts: <kbd>/</kbd> to search, <kbd>j</kbd> and <kbd>k</kbd> to move through a list,{' '}
          <kbd>g</kbd> and a page's first letter to open it (<kbd>o</kbd> for Consumers)
        </span>
      </label>
      {token.value !== '' && !authError.value && (
        <button type="button" class="plain" onClick={signOut}>
          {right.value === 'read' ? 'Sign out (read-only)' : 'Sign out'}
        </button>
      )}
    </footer>
  )
}
