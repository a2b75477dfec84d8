// Asks for a token.
import { useEffect, useRef, useState } from 'preact/hooks'
import { useAction } from '../parts/buttons.tsx'
import { Reading } from '../parts/reading.tsx'
import { RequestFailed, request, setToken, token } from '../state/admin-client.ts'

export function SignInView({ denial }: { readonly denial: RequestFailed }) {
  const [text, setText] = useState('')
  const { isBusy, error, run } = useAction()
  const field = useRef<HTMLInputElement>(null)
  useEffect(() => field.current?.focus(), [])
  const signIn = async () => {
    const typed = text.trim().replace(/^Bearer /i, '')
    // Others can't stand in a header.
    if (!/^[!-~]+$/.test(typed)) throw new RequestFailed(401)
    await request('GET', '/plugins/enabled', { headers: { 'Kong-Admin-Token': typed } })
    setToken(typed)
  }
  const submit = (event: Event) => {
    event.preventDefault()
    void run(signIn)
  }
  const isExpired = token.value !== ''
  const isWrong = error?.status === 401 || error?.status === 403
  return (
    <div class="start">
      <Reading
        title="Sign in"
        sentence={isExpired ? 'Your token is no longer valid' : 'Which token do you have?'}
      >
        {denial.status === 403 && `${denial.message}. A valid token passes with any name. `}
        {isExpired ? 'What you have typed is kept. ' : ''}
        It is the setting <code>admin_api_token</code>, or one of <code>admin_api_tokens</code> or{' '}
        <code>admin_api_read_tokens</code> without its name.
      </Reading>
      <form onSubmit={submit}>
        <input
          class="input"
          type="password"
          aria-label="Token"
          autocomplete="current-password"
          aria-invalid={isWrong || undefined}
          aria-describedby="token-note"
          ref={field}
          value={text}
          onInput={(event) => setText(event.currentTarget.value)}
        />
        <button type="submit" class="first" aria-busy={isBusy || undefined}>
          Sign in
        </button>
      </form>
      <p id="token-note" class={error ? 'under fail' : 'under'} role="status">
        {error
          ? `× ${isWrong ? 'This node does not know that token' : error.message}.`
          : 'It is kept until this tab is closed.'}
      </p>
    </div>
  )
}
