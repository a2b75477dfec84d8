// Carries what was typed into forms across a visit to the issuer, which unloads the page.
import { useEffect, useState } from 'preact/hooks'

/** By the key of a form. A function returns undefined while its form has nothing worth keeping. */
const forms = new Map<string, () => unknown>()

/** What came back from the visit, until its form is opened. */
const returned = new Map<string, unknown>()

/** @param readTyped  returns JSON without secrets, since browsers write their storage to the disk */
export function trackForm(key: string, readTyped: () => unknown): void {
  returned.delete(key)
  forms.set(key, readTyped)
}

export function forgetForm(key: string): void {
  forms.delete(key)
}

export function returnedForm<Typed>(key: string): Typed | undefined {
  return returned.get(key) as Typed | undefined
}

export function packForms(): Readonly<Record<string, unknown>> {
  return Object.fromEntries([...returned, ...[...forms].map(([key, readTyped]) => [key, readTyped()])])
}

export function unpackForms(packed: Readonly<Record<string, unknown>>): void {
  for (const [key, typed] of Object.entries(packed)) returned.set(key, typed)
}

/** As `useState`, for a small form without secrets. */
export function useTyped<Typed>(key: string, initial: Typed) {
  const [typed, setTyped] = useState(returnedForm<Typed>(key) ?? initial)
  useEffect(() => {
    trackForm(key, () => typed)
    return () => forgetForm(key)
  }, [key, typed])
  return [typed, setTyped] as const
}
