// Finds the rows of a long table that are on the screen, so that only these need to be in the document. All
// rows must have the same height.
import { useLayoutEffect, useRef, useState } from 'preact/hooks'

/**
 * Rows beyond each edge, for the keyboard and for quick scrolling. The range changes in steps of `stepRows`.
 */
const marginRows = 20
const stepRows = 10

export function useVisibleRows() {
  const body = useRef<HTMLTableSectionElement>(null)
  const [range, setRange] = useState({ from: 0, to: 60 })
  useLayoutEffect(() => {
    const update = () => {
      const height = body.current?.querySelector('tr[aria-rowindex]')?.getBoundingClientRect().height
      const top = body.current?.getBoundingClientRect().top ?? 0
      if (!height) return
      const rowAt = (y: number) => Math.floor((y - top) / height / stepRows) * stepRows
      const [from, to] = [
        Math.max(0, rowAt(0) - marginRows),
        Math.max(0, rowAt(innerHeight)) + stepRows + marginRows,
      ]
      setRange((before) => (before.from === from && before.to === to ? before : { from, to }))
    }
    const ending = new AbortController()
    for (const name of ['scroll', 'resize']) addEventListener(name, update, { signal: ending.signal })
    update()
    return () => ending.abort()
  })
  return { body, ...range }
}
