// Takes files and commands from the documentation, so that tests run them as they are printed.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import { root } from '../sources.ts'

/**
 * Returns a function that finds the first code block that contains a string.
 * @param page  the path from the root of the checkout
 */
export function blocksOf(page: string): (text: string) => string {
  const blocks = [...readFileSync(join(root, page), 'utf8').matchAll(/```\w+\n(.*?)```/gs)]
  return (text) => blocks.find(([block]) => block.includes(text))?.[1] ?? expect.fail(`${page} lacks ${text}`)
}
