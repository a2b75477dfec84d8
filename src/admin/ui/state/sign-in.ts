// The browser side of an OpenID Connect sign-in. The node stores nothing until the browser returns from the
// issuer, so the tab keeps the attempt in session storage.
import { signal } from '@preact/signals'
import type { CreatedUser } from '../../../reports/user-reports.ts'
import {
  adminUrl,
  asFailure,
  authError,
  offersSignIn,
  RequestFailed,
  request,
  setToken,
} from './admin-client.ts'
import { go } from './page-location.ts'
import { packForms, unpackForms } from './typed-forms.ts'

interface Attempt {
  readonly state: string
  readonly nonce: string
  readonly verifier: string
}

interface PendingSignIn extends Attempt {
  /** The fragment of the page's URL. */
  readonly place: string
  readonly forms: Readonly<Record<string, unknown>>
}

const pendingSignInKey = `troop sign-in ${adminUrl}`

export const signInStep = signal<'idle' | 'leaving' | 'returning'>('idle')

/** Why the last attempt failed. */
export const signInFailure = signal<string | undefined>(undefined)

/** Sends the browser to the issuer. */
export async function beginSignIn(): Promise<void> {
  if (signInStep.peek() !== 'idle') return
  signInFailure.value = undefined
  signInStep.value = 'leaving'
  try {
    const { body } = await request<Attempt & { url: string }>('GET', '/auth', { isAnonymous: true })
    const { url, state, nonce, verifier } = body
    const pending: PendingSignIn = { state, nonce, verifier, place: location.hash, forms: packForms() }
    sessionStorage.setItem(pendingSignInKey, JSON.stringify(pending))
    // The Back button can bring this document back as it is.
    addEventListener('pageshow', takePendingSignIn, { once: true })
    location.assign(url)
  } catch (error) {
    fail(asFailure(error).message)
  }
}

/**
 * Runs first when the page loads, so that the authorization code is removed from the URL before any request
 * or link can leak it.
 */
export function resumeSignIn(): void {
  const { search, pathname, hash } = location
  const callbackParams = new URLSearchParams(search)
  const pending = takePendingSignIn()
  unpackForms(pending?.forms ?? {})
  if (!callbackParams.has('code') && !callbackParams.has('error')) return
  go(`${location.origin}${pathname}${pending?.place ?? hash}`, 'replace')
  if (pending?.state === callbackParams.get('state')) void finishSignIn(pending, search)
  else fail('This sign-in was started in another tab or at a different address. Sign in again')
}

/**
 * Reads and removes the stored attempt. It can be used only once, and form input should not stay in storage
 * longer than needed.
 */
function takePendingSignIn(): PendingSignIn | undefined {
  const text = sessionStorage.getItem(pendingSignInKey)
  sessionStorage.removeItem(pendingSignInKey)
  signInStep.value = 'idle'
  return text === null ? undefined : JSON.parse(text)
}

async function finishSignIn({ state, nonce, verifier }: Attempt, search: string): Promise<void> {
  // The views wait behind the sign-in view, as they did when the browser left.
  setToken('')
  offersSignIn.value = true
  authError.value = new RequestFailed(401)
  const callbackParams = new URLSearchParams(search)
  const issuerError = callbackParams.get('error')
  if (issuerError !== null)
    return fail(
      `The identity provider rejected the sign-in: ${callbackParams.get('error_description') || issuerError}`,
    )
  signInStep.value = 'returning'
  try {
    const body = { search, state, nonce, verifier }
    const user = (await request<CreatedUser>('POST', '/auth', { body, isAnonymous: true })).body
    setToken(user.user_token ?? '')
    signInStep.value = 'idle'
  } catch (error) {
    fail(asFailure(error).message)
  }
}

function fail(message: string): void {
  signInFailure.value = message.replace(/\.$/, '')
  signInStep.value = 'idle'
}
