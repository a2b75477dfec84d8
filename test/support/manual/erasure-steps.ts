// Reads the commands of docs/reference/erasure.md, so that tests run exactly the documented commands.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../sources.ts'

/** Returns the block of code in the step with this number. */
export function erasureStep(number: number): string {
  const page = readFileSync(join(root, 'docs', 'reference', 'erasure.md'), 'utf8')
  const step = page.split(/^(?=\d\. )/m).find((text) => text.startsWith(`${number}. `))
  const [, block] = /```\w+\n(.*?)```/s.exec(step ?? '') ?? []
  if (block === undefined) throw new Error(`erasure.md has no commands in step ${number}`)
  return block.replace(/^ {3}/gm, '')
}
