// Maps locations in the bundle to locations in the sources, for stack traces. Node's own support parses each
// source map when it loads the file, in every thread. This module reads a map only when an error needs it.
import { readFileSync } from 'node:fs'
import { SourceMap } from 'node:module'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { packageFile } from './package-file.ts'

/** Cache size. A repeating error has the same locations each time. A full cache takes about 300 kB. */
const cachedLocationsMax = 1000

export class SourceLocations {
  readonly #bundleUrl: string
  readonly #locations = new Map<string, string>()
  /** A parsed map takes up to 10 MB, so the garbage collector may free it. */
  readonly #maps = new Map<string, WeakRef<SourceMap>>()

  /** @param bundle  the folder of the bundle */
  constructor(bundle: URL) {
    this.#bundleUrl = bundle.href
  }

  /** Frames outside the bundle stay as they are, and so do frames whose map cannot be read. */
  inStack(stack: string): string {
    return stack.replace(
      /^( +at (?:async )?(?:.*? \()?)((?:file:)?\/.*):(\d+):(\d+)(?=\)?$)/gm,
      (_, lead, file, line, column) => lead + this.of(file, Number(line), Number(column)),
    )
  }

  /**
   * Returns `<url>:<line>:<column>`, or `<url>:<line>` if no column is given. Both numbers count from 1.
   * @param file  a URL, or the path of a CommonJS file
   */
  of(file: string, line: number, column?: number): string {
    const location = format(file, line, column)
    const url = file.startsWith('/') ? pathToFileURL(file).href : file
    if (!url.startsWith(this.#bundleUrl)) return location
    const source = this.#locations.get(location) ?? this.#find(url, line, column)
    if (source === undefined) return location
    if (this.#locations.size >= cachedLocationsMax) this.#locations.clear()
    this.#locations.set(location, source)
    return source
  }

  #find(url: string, line: number, column: number | undefined): string | undefined {
    const entry = this.#mapOf(url)?.findEntry(line - 1, (column ?? Number.POSITIVE_INFINITY) - 1)
    // For a line that the bundler has added, `findEntry` returns the entry of an earlier line.
    if (!entry || !('originalSource' in entry) || entry.generatedLine !== line - 1 || !entry.originalSource)
      return undefined
    const source = new URL(entry.originalSource, url).href
    return format(source, entry.originalLine + 1, column && entry.originalColumn + 1)
  }

  #mapOf(url: string): SourceMap | undefined {
    try {
      const path = fileURLToPath(`${url}.map`)
      // The message of an error can contain lines that look like frames.
      if (!pathToFileURL(path).href.startsWith(this.#bundleUrl)) return undefined
      const map = this.#maps.get(path)?.deref() ?? new SourceMap(JSON.parse(readFileSync(path, 'utf8')))
      this.#maps.set(path, new WeakRef(map))
      return map
    } catch {
      return undefined
    }
  }
}

export const sourceLocations = new SourceLocations(packageFile('dist/'))

function format(file: string, line: number, column: number | undefined): string {
  return column === undefined ? `${file}:${line}` : `${file}:${line}:${column}`
}
