// A text on one line. If it does not fit, its middle is left out, since long names usually differ at the end.

interface ShortenedProps {
  readonly text: string
  /** How many characters at the end stay visible. */
  readonly kept?: number
}

/**
 * The ellipsis needs about as much space as this many characters, so a shorter start is not worth cutting.
 */
const minCutLength = 4

export function Shortened({ text, kept = 14 }: ShortenedProps) {
  const characters = [...text]
  if (characters.length <= kept + minCutLength) return <>{text}</>
  return (
    <span class="shortened" title={text}>
      <span>{characters.slice(0, -kept).join('')}</span>
      <span>{characters.slice(-kept).join('')}</span>
    </span>
  )
}
