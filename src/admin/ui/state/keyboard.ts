// Keyboard shortcuts that work in all views. They act on the document, so that views need no handlers of
// their own.
import { signal } from '@preact/signals'
import { go, href } from './page-location.ts'

const settingKey = 'troop single keys'

/** Whether single-key shortcuts are on. Users of speech input must be able to turn them off (WCAG 2.1.4). */
export const hasSingleKeys = signal(localStorage.getItem(settingKey) !== 'off')

export function setSingleKeys(isOn: boolean): void {
  localStorage.setItem(settingKey, isOn ? 'on' : 'off')
  hasSingleKeys.value = isOn
}

/** The views that `g` followed by a key opens. */
const views: Readonly<Record<string, string>> = {
  c: '/cluster',
  r: '/routes',
  s: '/services',
  o: '/consumers',
  p: '/plugins',
  u: '/upstreams',
  e: '/explain',
  h: '/history',
}

export function followKeys(): void {
  let previous = ''
  addEventListener('keydown', (event) => {
    const act =
      event.ctrlKey || event.metaKey ? modifierShortcut(event.key) : singleKeyShortcut(event, previous)
    previous = act ? '' : event.key
    if (!act) return
    event.preventDefault()
    act()
  })
}

function modifierShortcut(key: string): (() => void) | undefined {
  const form = document.querySelector<HTMLFormElement>('form[data-saves]')
  if (key === 's' && form) return () => form.requestSubmit()
  return key === 'k' ? focusSearch : undefined
}

function singleKeyShortcut(
  { key, target, altKey }: KeyboardEvent,
  previous: string,
): (() => void) | undefined {
  if (!hasSingleKeys.peek() || altKey || (target as Element).matches('input, textarea, select'))
    return undefined
  const view = previous === 'g' ? views[key] : undefined
  if (view) return () => go(href(view))
  if (key === '/') return focusSearch
  if (key === 'j' || key === 'k') return () => focusRow(key === 'j' ? 1 : -1)
  const explained = key === 'e' ? document.activeElement?.getAttribute('data-explain') : undefined
  return explained ? () => go(explained) : undefined
}

export function focusSearch(): void {
  document.querySelector<HTMLInputElement>('#find')?.select()
}

/** Moves the focus among the links that have `data-row`. Returns false before the first one. */
export function focusRow(step: 1 | -1): boolean {
  const links = [...document.querySelectorAll<HTMLElement>('a[data-row]')]
  const at = links.indexOf(document.activeElement as HTMLElement)
  const next = at < 0 ? links.find((link) => link.getBoundingClientRect().top >= 0) : links[at + step]
  next?.focus()
  return at + step >= 0
}
