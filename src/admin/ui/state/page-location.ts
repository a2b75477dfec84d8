// The view that the URL names, in its fragment: `#/routes/<id>?…`. Paths of entities are those of the Admin
// API.
import { signal } from '@preact/signals'

export type Query = Readonly<Record<string, string | number | boolean | null | undefined>>

export interface PageLocation {
  readonly path: string
  readonly query: Readonly<Record<string, string>>
}

export const place = signal(readPlace())

export function followPlace(): void {
  addEventListener('hashchange', () => {
    place.value = readPlace()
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
  place.value = readPlace()
}

/** Returns the link to this view with some parameters changed. */
export function hrefWith(query: Query): string {
  return href(place.value.path, { ...place.value.query, ...query })
}

function readPlace(): PageLocation {
  const [, path = '', query = ''] = /^#?([^?]*)\??(.*)$/s.exec(location.hash) ?? []
  return { path: path || '/', query: Object.fromEntries(new URLSearchParams(query)) }
}
