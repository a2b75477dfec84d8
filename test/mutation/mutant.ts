// Finds the mutants of source files with StrykerJS. Its instrumenter puts all of a file's mutants into one
// text, each behind a switch: https://stryker-mutator.io/blog/announcing-stryker-4-mutation-switching/
import { createHash } from 'node:crypto'
import { Instrumenter, type InstrumenterOptions } from '@stryker-mutator/instrumenter'

export interface SourceFile {
  /** The path from the repository root. */
  readonly path: string
  readonly text: string
}

export interface Mutant {
  /** Stays the same when other lines of the file change. */
  readonly id: string
  /** The name of its switch in the instrumented text. It differs between runs. */
  readonly switchName: string
  readonly path: string
  readonly line: number
  readonly original: string
  readonly replacement: string
}

export interface Instrumented {
  readonly files: readonly SourceFile[]
  readonly mutants: readonly Mutant[]
}

const ignore = () => {}
const never = () => false
const silentLogger: ConstructorParameters<typeof Instrumenter>[0] = {
  trace: ignore,
  debug: ignore,
  info: ignore,
  warn: ignore,
  error: ignore,
  fatal: ignore,
  isTraceEnabled: never,
  isDebugEnabled: never,
  isInfoEnabled: never,
  isWarnEnabled: never,
  isErrorEnabled: never,
  isFatalEnabled: never,
}

/** A word next to another word, or next to a template's `$`, makes a string a message. */
const prose = /[a-z]{2}[,:;.]? [a-z$]|\$ [a-z]{2}/i

/** Reads a node of Babel's syntax tree. */
interface SyntaxNode {
  readonly type: string
  readonly value?: unknown
  readonly quasis?: readonly { readonly value: { readonly raw: string } }[]
}

const messageTexts: InstrumenterOptions['ignorers'][number] = {
  shouldIgnore(path) {
    const { type, value, quasis = [] } = (path as unknown as { node: SyntaxNode }).node
    const text = type === 'StringLiteral' ? String(value) : quasis.map((part) => part.value.raw).join('$')
    return prose.test(text) ? 'a message text' : undefined
  },
}

export async function instrument(sources: readonly SourceFile[]): Promise<Instrumented> {
  const { files, mutants } = await new Instrumenter(silentLogger).instrument(
    sources.map(({ path, text }) => ({ name: path, content: text, mutate: true })),
    { plugins: null, legacyDecorators: false, excludedMutations: [], ignorers: [messageTexts] },
  )
  const linesByPath = new Map(sources.map(({ path, text }) => [path, text.split('\n')]))
  const repeats = new Map<string, number>()
  return {
    files: files.map(({ name, content }) => ({ path: name, text: content })),
    mutants: mutants
      .filter(({ status }) => status !== 'Ignored')
      .map(({ id, fileName: path, location: { start, end }, replacement }) => {
        const text = (linesByPath.get(path) ?? []).slice(start.line, end.line + 1)
        const original = textBetween(text, start.column, end.column)
        const identity = JSON.stringify([path, text[0]?.trim(), original, replacement])
        const repeat = repeats.get(identity) ?? 0
        repeats.set(identity, repeat + 1)
        const stableId = hashOf(identity + repeat).slice(0, 10)
        return { id: stableId, switchName: id, path, line: start.line + 1, original, replacement }
      }),
  }
}

/** Draws a random sample. A larger count with the same seed only adds mutants. */
export function sampleOf(mutants: readonly Mutant[], seed: number, count: number): Mutant[] {
  return mutants
    .map((mutant) => ({ mutant, rank: hashOf(`${seed} ${mutant.id}`) }))
    .sort((a, b) => (a.rank < b.rank ? -1 : 1))
    .slice(0, count)
    .map(({ mutant }) => mutant)
}

export function describeMutant({ id, path, line, original, replacement }: Mutant): string {
  return `${id}  ${path}:${line}  ${abridged(original)}  →  ${abridged(replacement)}`
}

function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('hex')
}

/** @param endColumn  in the last of the lines */
function textBetween(lines: readonly string[], startColumn: number, endColumn: number): string {
  return [...lines.slice(0, -1), lines.at(-1)?.slice(0, endColumn)].join('\n').slice(startColumn)
}

function abridged(code: string): string {
  const line = code.replace(/\s+/g, ' ')
  return line.length > 90 ? `${line.slice(0, 89)}…` : line
}
