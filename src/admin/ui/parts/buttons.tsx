// Buttons with state: async actions, confirmation prompts and copying.
import type { ComponentChildren } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { asFailure, type RequestFailed } from '../state/admin-client.ts'
import { after } from '../state/clock.ts'

/** Runs one action at a time, and keeps its error. */
export function useAction() {
  const [state, setState] = useState<{ isBusy: boolean; error?: RequestFailed }>({ isBusy: false })
  const isRunning = useRef(false)
  const run = async (act: () => Promise<void>) => {
    if (isRunning.current) return
    isRunning.current = true
    setState({ isBusy: true })
    const error = await act().then(() => undefined, asFailure)
    isRunning.current = false
    setState({ isBusy: false, ...(error && { error }) })
  }
  return { ...state, run }
}

/** Shows the error of a write. Without a response, it is unknown whether the write was saved. */
export function WriteFailure({ error }: { readonly error: RequestFailed | undefined }) {
  if (!error) return null
  const unknown = 'The node did not respond, so the change may or may not have been saved. Check the history'
  return (
    <p class="note fail" role="alert">
      <b>× {error.status === 0 ? unknown : error.message}.</b>
    </p>
  )
}

interface ConfirmButtonProps {
  readonly label: string
  /** The label of the confirming button. */
  readonly verb: string
  /** The confirmation prompt, which describes what will happen. */
  readonly children: ComponentChildren
  readonly startsConfirming?: boolean
  readonly act: () => Promise<void>
}

/** A button for a destructive action. When clicked, it is replaced by an inline confirmation prompt. */
export function ConfirmButton({ label, verb, children, startsConfirming = false, act }: ConfirmButtonProps) {
  const [step, setStep] = useState<'idle' | 'asking' | 'kept'>(startsConfirming ? 'asking' : 'idle')
  const { isBusy, error, run } = useAction()
  const focused = useRef<HTMLButtonElement>(null)
  useEffect(() => {
    if (step !== 'idle') focused.current?.focus()
  }, [step])
  if (step !== 'asking')
    return (
      <button type="button" class="ends" ref={focused} onClick={() => setStep('asking')}>
        <span>{label}</span>
      </button>
    )
  return (
    <div class="asking">
      <p role="alert">{children}</p>
      <button type="button" class="ends" aria-busy={isBusy || undefined} onClick={() => run(act)}>
        {verb}
      </button>
      <button type="button" ref={focused} onClick={() => setStep('kept')}>
        Cancel
      </button>
      <WriteFailure error={error} />
    </div>
  )
}

export function Code({ text }: { readonly text: string }) {
  const [isCopied, setCopied] = useState(false)
  const block = useRef<HTMLPreElement>(null)
  const copy = async () => {
    getSelection()?.selectAllChildren(block.current as Node)
    try {
      await navigator.clipboard.writeText(text)
    } catch {
      // Pages have no `navigator.clipboard` over plain HTTP, and a browser can deny its use.
      document.execCommand('copy')
    }
    setCopied(true)
    after(2000, () => setCopied(false))
  }
  return (
    <div class="code">
      <pre ref={block}>{text}</pre>
      <button type="button" class="plain" aria-live="polite" onClick={copy}>
        {isCopied ? 'Copied' : 'Copy'}
      </button>
    </div>
  )
}
