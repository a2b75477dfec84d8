// Fills a field with the text of a file.
import { useState } from 'preact/hooks'
import { decodeText } from '../../../base/text-decoding.ts'
import type { FieldProps } from './control-props.ts'

/** The Admin API does not accept larger requests, and such a text would freeze the page. */
const bytesMax = 10 * 2 ** 20

export function DocumentChooser({ draft, field }: FieldProps) {
  const [error, setError] = useState<string>()
  const choose = async ({ currentTarget: input }: { currentTarget: HTMLInputElement }) => {
    const [file] = input.files ?? []
    // Reset the input, so that the same file can be chosen again after it was corrected.
    input.value = ''
    if (!file) return
    try {
      draft.set(field.path, { text: await readText(file), notation: 'block' })
      setError(undefined)
    } catch (error) {
      setError(`${file.name}: ${(error as Error).message}`)
    }
  }
  return (
    <p class="document">
      <label class="button chooser">
        Choose a file <span class="hidden">for {draft.labelOf(field.path)}</span>
        <input class="hidden" type="file" onChange={choose} />
      </label>
      {error && (
        <b class="fail" role="alert">
          × {error}
        </b>
      )}
    </p>
  )
}

async function readText(file: File): Promise<string> {
  if (file.size > bytesMax) throw new Error('the file is larger than 10 MiB')
  const text = decodeText(new Uint8Array(await file.arrayBuffer()))
  if (text === undefined) throw new Error('the file is neither UTF-8 nor UTF-16')
  return text
}
