// The current view, taken from the URL's fragment: `#/routes/<id>?…`. Entities have the same paths as in the
// Admin API.
import { signal } from '@preact/signals'

export type Query = Readonly<Record<string, string | number | boolean | null | undefined>>

export interface PageLocation {
  readonly path: string
  readonly query: Readonly<Record<string, string>>
}

export const currentLocation = signal(readLocation())

export function followLocation(): void {
  addEventListener('hashchange', () => {
    currentLocation.value = readLocation()
  })
}

/** Leaves out parameters without a value. */
export function withQuery(path: string, query: Query = {}): string {
  const given = Object.entries(query).filter(([, value]) => value !== undefined && value !== null)
  const text = new URLSearchParams(given.map(([name, value]) => [name, String(value)])).toString()
  return text === '' ? path : `${path}?${text}`
}

export function href(path: string, query?: Query): string {
  return `#${withQuery(path, query)}`
}

/** @param how  `replace` adds no step to the browser's history */
export function go(link: string, how: 'push' | 'replace' = 'push'): void {
  history[how === 'push' ? 'pushState' : 'replaceState'](null, '', link)
  currentLocation.value = readLocation()
}

/** Returns the link to this view with some parameters changed. */
export function hrefWith(query: Query): string {
  return href(currentLocation.value.path, { ...currentLocation.value.query, ...query })
}

function readLocation(): PageLocation {
  const [, path = '', query = ''] = /^#?([^?]*)\??(.*)$/s.exec(location.hash) ?? []
  return { path: path || '/', query: Object.fromEntries(new URLSearchParams(query)) }
}
