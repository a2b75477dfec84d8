// Hides credentials from services, and records where they were, so that a validator does not require them,
// and later plugins can still read them.

import { cookiePairs } from '../../../base/http/cookie.ts'
import type { PluginHeaders, PluginRequest } from '../../api/request.ts'
import { spellingIn } from '../header-spelling.ts'
import { PerRequest } from '../per-request.ts'
import { withoutParameter } from '../query.ts'

/** `Authenticator` drops the entries of a credential that it rejects. */
export const hiddenCredentials = new PerRequest<readonly HiddenCredential[] | undefined>()

interface HiddenCredential {
  readonly location: 'header' | 'query' | 'cookie'
  readonly name: string
}

const urlHeaders = ['Referer', 'X-Original-URI', 'X-Original-URL', 'X-Forwarded-Uri', 'X-Envoy-Original-Path']

export function noteHidden(
  request: PluginRequest,
  location: HiddenCredential['location'],
  name: string,
): void {
  hiddenCredentials.set(request, [...(hiddenCredentials.get(request) ?? []), { location, name }])
}

/** True if an authentication plugin has removed this parameter as a credential, and has not rejected it. */
export function isHiddenCredential(request: PluginRequest, location: string, name: string): boolean {
  const fold = (text: string) => (location === 'header' ? text.toLowerCase() : text)
  const hidden = hiddenCredentials.get(request) ?? []
  return hidden.some((each) => each.location === location && fold(each.name) === fold(name))
}

/** Returns a header by which limits and canary tell callers apart. It may be the hidden credential. */
export function callerHeaderOf(request: PluginRequest, name: string): string | undefined {
  const value = request.headers.get(spellingIn(request.headers, name))
  if (value !== undefined) return value
  const { headers } = request.incoming
  const spelling = spellingIn(headers, name)
  return isHiddenCredential(request, 'header', spelling) ? headers.get(spelling) : undefined
}

/** Also removes it from the headers in which a browser or a proxy in front repeats a URL. */
export function removeParameter(request: PluginRequest, name: string): void {
  request.query = withoutParameter(request.query, name)
  for (const header of urlHeaders) {
    const url = request.headers.get(header)
    if (!url?.includes(name)) continue
    const rest = urlWithout(url, [name])
    // A parameter such as `next` can hold another URL, in encoded form.
    if (rest.toLowerCase().includes(`${name.toLowerCase()}%3d`)) request.headers.remove(header)
    else if (rest !== url) request.headers.set(header, rest)
  }
}

/** Returns the client's URL, or its end, for a server that must not get the hidden credentials. */
export function withoutHiddenParameters(request: PluginRequest, url: string): string {
  const hidden = hiddenCredentials.get(request) ?? []
  const names = hidden.flatMap(({ location, name }) => (location === 'query' ? name : []))
  return names.length > 0 ? urlWithout(url, names) : url
}

function urlWithout(url: string, names: readonly string[]): string {
  const [path = '', query] = url.split(/\?(.*)/s)
  const rest = names.reduce(withoutParameter, query)
  return rest === undefined ? path : `${path}?${rest}`
}

/** The values that `withhold` has removed, by the lowercase name of their header. */
const withheld = new PerRequest<ReadonlyMap<string, readonly string[]>>()

/**
 * Removes values of a header that several plugins read, such as `Authorization`. `credentialValues` still
 * returns them: with `anonymous`, a later plugin may accept a credential that an earlier one has rejected.
 */
export function withhold(request: PluginRequest, name: string, isTaken = (_value: string) => true): void {
  const values = request.headers.all(name)
  if (!values.some(isTaken)) return
  const all = new Map(withheld.get(request))
  const key = name.toLowerCase()
  withheld.set(request, all.set(key, [...(all.get(key) ?? []), ...values.filter(isTaken)]))
  request.headers.remove(name)
  for (const value of values) if (!isTaken(value)) request.headers.append(name, value)
}

export function credentialValues(request: PluginRequest, name: string): readonly string[] {
  const values = request.headers.all(name)
  const more = withheld.get(request)?.get(name.toLowerCase())
  return more ? [...values, ...more] : values
}

/** @param isRemoved  gets each `name=value` */
export function removeCookies(headers: PluginHeaders, isRemoved: (pair: string) => boolean): void {
  const others = cookiePairs(headers.all('Cookie')).filter((pair) => !isRemoved(pair))
  if (others.length > 0) headers.set('Cookie', others.join('; '))
  else headers.remove('Cookie')
}
