// Prompts for a token, and offers OpenID Connect sign-in if the node supports it.
import { useEffect, useRef, useState } from 'preact/hooks'
import { useAction } from '../parts/buttons.tsx'
import { ViewHeading } from '../parts/view-heading.tsx'
import { asFailure, offersSignIn, RequestFailed, request, setToken, token } from '../state/admin-client.ts'
import { caller } from '../state/caller.ts'
import { rightsHeader } from '../state/rights.ts'
import { beginSignIn, signInFailure, signInStep } from '../state/sign-in.ts'

export function SignInView({ denial }: { readonly denial: RequestFailed }) {
  if (signInStep.value === 'returning') return <ViewHeading title="Sign in" headline="Signing you in" />
  const isExpired = token.value !== ''
  const hasIssuer = offersSignIn.value
  const prompt = hasIssuer ? 'Sign in to Troop' : 'Enter your admin token'
  const ending = caller.value?.kind === 'sign-in' ? 'Your session has ended' : 'Your token is no longer valid'
  return (
    <div class="start">
      <ViewHeading title="Sign in" headline={isExpired ? ending : prompt}>
        {denial.status === 403 && `${denial.message}. With a valid token, any host name is accepted. `}
        {isExpired &&
          `Your unsaved input is kept${hasIssuer ? ', but secrets and files are cleared when you are redirected to the identity provider' : ''}. `}
        {hasIssuer ? (
          'Sign in with your account or with a token.'
        ) : (
          <>
            Use your user token, the value of <code>admin_api_token</code>, or a token from{' '}
            <code>admin_api_tokens</code> or <code>admin_api_read_tokens</code> (without its name).
          </>
        )}
      </ViewHeading>
      {hasIssuer && <IssuerButton />}
      <TokenForm isFirst={!hasIssuer} />
    </div>
  )
}

function IssuerButton() {
  const button = useRef<HTMLButtonElement>(null)
  useEffect(() => button.current?.focus(), [])
  const isBusy = signInStep.value === 'leaving'
  return (
    <div class="issuer">
      <button type="button" class="first" ref={button} aria-busy={isBusy || undefined} onClick={beginSignIn}>
        Sign in with OpenID Connect
      </button>
      {signInFailure.value && (
        <p class="under fail" role="alert">
          × {signInFailure.value}.
        </p>
      )}
    </div>
  )
}

/** @param isFirst  true if there is no other way to sign in */
function TokenForm({ isFirst }: { readonly isFirst: boolean }) {
  const [text, setText] = useState('')
  const { isBusy, error, run } = useAction()
  const field = useRef<HTMLInputElement>(null)
  useEffect(() => {
    if (isFirst) field.current?.focus()
  }, [])
  const submit = (event: Event) => {
    event.preventDefault()
    void run(() => signInWith(text.trim().replace(/^Bearer /i, '')))
  }
  const isWrong = error?.status === 401 || error?.status === 403
  return (
    <>
      <form onSubmit={submit}>
        <input
          class="input"
          type="password"
          aria-label="Token"
          placeholder={isFirst ? undefined : 'Token'}
          autocomplete="current-password"
          aria-invalid={isWrong || undefined}
          aria-describedby="token-note"
          ref={field}
          value={text}
          onInput={(event) => setText(event.currentTarget.value)}
        />
        <button type="submit" class={isFirst ? 'first' : undefined} aria-busy={isBusy || undefined}>
          {isFirst ? 'Sign in' : 'Use the token'}
        </button>
      </form>
      <p id="token-note" class={error ? 'under fail' : 'under'} role="status">
        {error
          ? `× ${isWrong ? 'This node does not recognize that token' : error.message}.`
          : 'The token is stored until you close this tab.'}
      </p>
    </>
  )
}

/** @throws {RequestFailed} */
async function signInWith(typed: string): Promise<void> {
  // Other characters are not allowed in a header value.
  if (!/^[!-~]+$/.test(typed)) throw new RequestFailed(401)
  try {
    await request('GET', '/plugins/enabled', { headers: { 'Kong-Admin-Token': typed } })
  } catch (error) {
    // The token of a user without a role is valid, and the next view explains that a role is missing.
    if (asFailure(error).headers.get(rightsHeader) !== 'none') throw error
  }
  signInFailure.value = undefined
  setToken(typed)
}
