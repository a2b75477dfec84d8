// The headline that opens each view, the placeholders shown while a view loads or after it fails, and small
// shared layout parts.
import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import type { RequestFailed } from '../state/admin-client.ts'
import { isDatastoreUnreachable, nodeUnreachableSince } from '../state/cluster.ts'
import { formatTimeWithSeconds } from '../words/numbers.ts'

interface ViewHeadingProps {
  readonly headline: ComponentChildren
  /** The browser tab's title. Default: the headline. */
  readonly title?: string
  readonly children?: ComponentChildren
}

/** Longer headlines, e.g. with a name of 200 characters, get a smaller font. */
const largeCharactersMax = 110

export function ViewHeading({ headline, title, children }: ViewHeadingProps) {
  const heading = useRef<HTMLHeadingElement>(null)
  useLayoutEffect(() => {
    const text = heading.current?.textContent ?? ''
    heading.current?.classList.toggle('long', text.length > largeCharactersMax)
    if (heading.current?.offsetParent) document.title = `${title ?? text} · Troop`
  })
  return (
    <div class="reading">
      <div role="status">
        <h1 ref={heading}>{headline}</h1>
      </div>
      {children && <p>{children}</p>}
    </div>
  )
}

/** Shown instead of an entire view while it loads, or if loading has failed. */
export function Pending({
  error,
  what,
}: {
  readonly error: RequestFailed | undefined
  readonly what: string
}) {
  if (!error) return <LoadingSkeleton what={what} />
  if (error.status === 404)
    return <ViewHeading headline={`${what} does not exist`}>It may have been deleted.</ViewHeading>
  return (
    <ViewHeading headline={<span class="fail">{what} could not be loaded</span>}>
      {error.message}.{error.isTransient && ' Retrying every 2 seconds.'}
    </ViewHeading>
  )
}

/** A loading skeleton. It appears after 300 ms, so that quick responses cause no flicker. */
export function LoadingSkeleton({ what }: { readonly what: string }) {
  return (
    <div class="bones" role="img" aria-label={`${what} is loading`}>
      <i />
      <i />
      <i />
    </div>
  )
}

/**
 * An error shown next to stale data. Hidden if the node or Postgres is unreachable, since the notices below
 * the top bar already report that.
 */
export function Failure({ error }: { readonly error: RequestFailed | undefined }) {
  if (!error || (error.isTransient && (isDatastoreUnreachable.value || nodeUnreachableSince.value)))
    return null
  return (
    <p class="note fail" role="alert">
      <b>× {error.message}.</b>
      {error.isTransient && ' Retrying every 2 seconds.'}
    </p>
  )
}

interface SectionProps {
  readonly title: string
  readonly note?: ComponentChildren
  /** Content for the right end of the section header. */
  readonly end?: ComponentChildren
  readonly children?: ComponentChildren
}

export function Section({ title, note, end, children }: SectionProps) {
  return (
    <section aria-label={title}>
      <div class="head">
        <h2>{title}</h2>
        {note && <span class="soft">{note}</span>}
        {end && <span class="end">{end}</span>}
      </div>
      {children}
    </section>
  )
}

export function Time({
  at,
  format = formatTimeWithSeconds,
}: {
  readonly at: number
  readonly format?: (at: number) => string
}) {
  // A node can report a timestamp that is not a valid date, and `toISOString` would throw.
  const utc: string | null = new Date(at).toJSON()
  if (utc === null) return null
  return (
    <time dateTime={utc} title={`${utc.slice(0, 19).replace('T', ' ')} UTC`}>
      {format(at)}
    </time>
  )
}
