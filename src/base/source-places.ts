// Turns places in the bundle into places in the sources, for stack traces. Node's own support parses each
// source map when it loads the file, in every thread. This module reads a map only when an error needs it.
import { readFileSync } from 'node:fs'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { packageFile } from './package-file.ts'
import { findMapping } from './source-mappings.ts'

interface SourceMap {
  readonly sources: readonly string[]
  readonly mappings: string
}

/** An error that repeats has the same places. These take about 300 kB. */
const placesKept = 1000

export class SourcePlaces {
  readonly #bundleUrl: string
  readonly #places = new Map<string, string>()
  /** A map takes up to a megabyte, so the garbage collector may have it. */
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
    const place = format(file, line, column)
    const url = file.startsWith('/') ? pathToFileURL(file).href : file
    if (!url.startsWith(this.#bundleUrl)) return place
    const source = this.#places.get(place) ?? this.#find(url, line, column)
    if (source === undefined) return place
    if (this.#places.size >= placesKept) this.#places.clear()
    this.#places.set(place, source)
    return source
  }

  #find(url: string, line: number, column: number | undefined): string | undefined {
    const map = this.#mapOf(url)
    const place = findMapping(map?.mappings ?? '', line - 1, (column ?? Number.POSITIVE_INFINITY) - 1)
    const source = place && map?.sources[place.source]
    // A line that the bundler has added has no source.
    if (!source) return undefined
    return format(new URL(source, url).href, place.line + 1, column && place.column + 1)
  }

  #mapOf(url: string): SourceMap | undefined {
    try {
      const path = fileURLToPath(`${url}.map`)
      // The message of an error can contain lines that look like frames.
      if (!pathToFileURL(path).href.startsWith(this.#bundleUrl)) return undefined
      const map: SourceMap = this.#maps.get(path)?.deref() ?? JSON.parse(readFileSync(path, 'utf8'))
      this.#maps.set(path, new WeakRef(map))
      return map
    } catch {
      return undefined
    }
  }
}

export const sourcePlaces = new SourcePlaces(packageFile('dist/'))

function format(file: string, line: number, column: number | undefined): string {
  return column === undefined ? `${file}:${line}` : `${file}:${line}:${column}`
}
