// Preserves form input across the sign-in redirect to the OpenID Connect issuer, which unloads the page.
import { useEffect, useState } from 'preact/hooks'

/** By the key of a form. A function returns undefined while its form has nothing worth keeping. */
const forms = new Map<string, () => unknown>()

/** The input that was restored after the redirect, until its form is opened. */
const restored = new Map<string, unknown>()

/** @param readTyped  returns JSON without secrets, since browsers write their storage to the disk */
export function trackForm(key: string, readTyped: () => unknown): void {
  restored.delete(key)
  forms.set(key, readTyped)
}

export function forgetForm(key: string): void {
  forms.delete(key)
}

export function restoredForm<Typed>(key: string): Typed | undefined {
  return restored.get(key) as Typed | undefined
}

export function packForms(): Readonly<Record<string, unknown>> {
  return Object.fromEntries([...restored, ...[...forms].map(([key, readTyped]) => [key, readTyped()])])
}

export function unpackForms(packed: Readonly<Record<string, unknown>>): void {
  for (const [key, typed] of Object.entries(packed)) restored.set(key, typed)
}

/** Like `useState`, but the state survives the sign-in redirect. For small forms without secrets. */
export function useFormState<Typed>(key: string, initial: Typed) {
  const [typed, setTyped] = useState(restoredForm<Typed>(key) ?? initial)
  useEffect(() => {
    trackForm(key, () => typed)
    return () => forgetForm(key)
  }, [key, typed])
  return [typed, setTyped] as const
}
