// Hooks for data of the Admin API.
import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { asFailure, authError, type RequestFailed } from './admin-client.ts'
import { Repeater } from './clock.ts'
import { pollMs } from './cluster.ts'

export interface Loaded<Data> {
  /** Stays until newer data is there, also after an error. */
  readonly data?: Data
  readonly error?: RequestFailed
}

/**
 * Loads when `inputs` change, and again after transient errors.
 * @param delayOf  returns the ms until the next load; by default there is none
 */
export function useLoad<Data>(
  load: () => Promise<Data>,
  inputs: readonly unknown[],
  delayOf?: (data: Data) => number | undefined,
): Loaded<Data> {
  const [loaded, setLoaded] = useState<Loaded<Data>>({})
  const latest = useRef({ load, delayOf })
  latest.current = { load, delayOf }
  const loader = useMemo(
    () =>
      new Repeater(async () => {
        try {
          const data = await latest.current.load()
          setLoaded({ data })
          return latest.current.delayOf?.(data)
        } catch (thrown) {
          const error = asFailure(thrown)
          if (!authError.peek()) setLoaded((before) => ({ ...before, error }))
          return error.isTransient ? pollMs : undefined
        }
      }),
    [],
  )
  const isDenied = authError.value !== undefined
  useEffect(() => {
    if (!isDenied) loader.run()
  }, [...inputs, isDenied])
  useEffect(() => loader.stop, [loader])
  return loaded
}

/** A `delayOf` for `useLoad` that keeps polling, for live numbers. */
export const keepPolling = (): number => pollMs

/**
 * Keeps rows from moving under the pointer or the focus: returns the old `value` while either is within the
 * element that gets `events`.
 * @param key  when this changes, the new value is shown immediately
 */
export function useFrozenWhileActive<Value>(value: Value, key: unknown) {
  const [within, setWithin] = useState({ pointer: false, focus: false })
  const shown = useRef({ value, key })
  if (!(within.pointer || within.focus) || shown.current.key !== key) shown.current = { value, key }
  const set = (change: Partial<typeof within>) => () => setWithin((before) => ({ ...before, ...change }))
  return {
    shown: shown.current.value,
    release: set({ pointer: false, focus: false }),
    events: {
      onPointerEnter: set({ pointer: true }),
      onPointerLeave: set({ pointer: false }),
      onFocusIn: set({ focus: true }),
      onFocusOut: set({ focus: false }),
    },
  }
}
