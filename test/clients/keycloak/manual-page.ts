// Reads the recipes of a page of the reference, so that the tests fail when the page is wrong.
import assert from 'node:assert'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../support/sources.ts'

export class ManualPage {
  readonly #text: string

  /** @param name  below docs/reference, such as `plugins/jwt` */
  constructor(name: string) {
    this.#text = readFileSync(join(root, `docs/reference/${name}.md`), 'utf8')
  }

  /** Returns the first block of code in `language` below `heading`. */
  block(heading: string, language: string): string {
    return this.#find(new RegExp(`^#+ ${heading}$.*?\`\`\`${language}\n(.*?)\n\`\`\``, 'ms'))
  }

  /** Returns the first code in a sentence that begins with `start`. */
  code(start: string): string {
    return this.#find(new RegExp(`\`(${start}[^\`\n]*)\``))
  }

  #find(pattern: RegExp): string {
    const found = pattern.exec(this.#text)?.[1]
    assert(found, `the page lacks ${pattern}`)
    return found
  }
}
