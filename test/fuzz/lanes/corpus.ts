// The fuzzer's corpus: request heads that each produced a new parse result. corpus.txt has one per line, as a
// JSON string with one character for each byte.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const path = join(import.meta.dirname, 'corpus.txt')

export function readCorpus(): Buffer[] {
  const lines = readFileSync(path, 'utf8').split('\n')
  return lines.filter((line) => line !== '').map((line) => Buffer.from(JSON.parse(line), 'latin1'))
}

export function writeCorpus(heads: readonly Buffer[]): void {
  writeFileSync(path, heads.map((head) => `${corpusLineOf(head)}\n`).join(''))
}

/** Formats a head as a line of corpus.txt. */
export function corpusLineOf(head: Buffer): string {
  return JSON.stringify(head.toString('latin1'))
}
