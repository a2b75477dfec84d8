// Finds the path templates of a document that match a request. Literal segments take precedence over
// templates, and a path is split before it is decoded.
// See https://spec.openapis.org/oas/v3.1.1#path-templating-matching
import { encodePath, normalizePath } from '../../../base/http/request-path.ts'
import { decodeValue } from '../../kit/validation/parameter-values.ts'
import { type Split, splitEarly, splitLikeServices } from './segment-values.ts'

export interface PathMatch<T> {
  /** There are several if templates differ only in the names of their parameters. */
  readonly entries: readonly PathEntry<T>[]
  /** The values of the parameters in their order, still percent-encoded. */
  readonly values: readonly string[]
  /** The values of another split, if a segment has several parameters. Services use either. */
  readonly otherValues?: readonly string[] | undefined
}

export interface PathEntry<T> {
  readonly value: T
  readonly names: readonly string[]
}

class PathNode<T> {
  /** The text around the parameters of this segment, such as `['', '.json']`. */
  readonly literalParts: readonly string[]
  readonly literals = new Map<string, PathNode<T>>()
  readonly lowerCaseLiterals = new Map<string, PathNode<T>>()
  /** The children with parameters. Those with the most literal text come first. */
  readonly templates: PathNode<T>[] = []
  readonly byMethod = new Map<string, PathEntry<T>[]>()

  constructor(texts: readonly string[] = []) {
    this.literalParts = texts
  }
}

const parameterPattern = /\{([^}]*)\}/g

/** Steps that some services apply to a normalized path before they route it. */
const lenientSteps: readonly ((path: string) => string)[] = [
  (path) => path.replace(/;[^/]*/g, ''),
  (path) => path.replace(/%(?!25|2F)[2-5]./g, decodeURIComponent),
  (path) => path.replaceAll('%2F', '/'),
  (path) => path.replaceAll('\\', '/'),
]

export class PathTree<T> {
  readonly #root = new PathNode<T>()
  #hasSharedSegments = false

  add(method: string, template: string, value: T): void {
    // Some documents distinguish operations by a query or a fragment, which are not part of the path.
    const path = template.replace(/(\{[^}]*\})|[?#].*/gs, '$1').replace(/\/{2,}/g, '/')
    const names = [...path.matchAll(parameterPattern)].map(([, name]) => name as string)
    const segments = path.replace(parameterPattern, '{}').split('/').slice(1)
    this.#hasSharedSegments ||= segments.some((segment) => segment.split('{}').length > 2)
    const { byMethod } = segments.reduce(childFor<T>, this.#root)
    byMethod.set(method, [...(byMethod.get(method) ?? []), { value, names }])
  }

  /** @param path  the result of `normalizePath` */
  find(method: string, path: string): PathMatch<T> | undefined {
    return this.#find(method, path, false)
  }

  /**
   * Returns the matches that a service could choose, with the result of `find` last. For example, `/7%2Fpay`
   * matches `/{id}`, but Flask routes it to `/{id}/pay`. Returns no matches if `find` has none, or if a
   * service could see `..`.
   */
  findAll(method: string, path: string): PathMatch<T>[] {
    const exact = this.find(method, path)
    if (!exact || exact.values.length === 0) return exact ? [exact] : []
    const interpretations = new Set([path])
    if (/[;%\\]/.test(path))
      for (const step of lenientSteps)
        for (const reading of [...interpretations]) interpretations.add(step(reading))
    const matches = [exact]
    for (const reading of interpretations) {
      if (/\/\.\.(?:[/;]|$)/.test(reading)) return []
      const merged = reading.replace(/\/(?:\.?\/)+/g, '/')
      for (const match of [this.#find(method, merged, true), reading !== path && this.find(method, merged)])
        if (match && !matches.some(({ entries }) => entries === match.entries)) matches.unshift(match)
    }
    return matches
  }

  #find(method: string, path: string, ignoresCase: boolean): PathMatch<T> | undefined {
    const wanted = { method, segments: encodePath(path).split('/'), ignoresCase, split: splitEarly }
    const early = search(this.#root, wanted, 1, [])
    if (!early || !this.#hasSharedSegments) return early
    const usual = search(this.#root, { ...wanted, split: splitLikeServices }, 1, [])
    const isSame = usual?.values.every((value, index) => value === early.values[index])
    return !usual || isSame ? early : { ...usual, otherValues: early.values }
  }
}

function childFor<T>(parent: PathNode<T>, segment: string): PathNode<T> {
  const texts = segment.split('{}').map(encodeLikeRequest)
  if (texts.length === 1) {
    const key = literalKeyOf(texts[0] as string)
    const node = parent.literals.get(key) ?? new PathNode<T>()
    parent.literals.set(key, node)
    parent.lowerCaseLiterals.set(key.toLowerCase(), node)
    return node
  }
  const known = parent.templates.find((node) => node.literalParts.join('/') === texts.join('/'))
  if (known) return known
  const node = new PathNode<T>(texts)
  parent.templates.push(node)
  parent.templates.sort((a, b) => b.literalParts.join('').length - a.literalParts.join('').length)
  return node
}

/** Returns literal text with the encoding that `find` gives to a request. */
function encodeLikeRequest(text: string): string {
  const bytes = Buffer.from(text).toString('latin1')
  return encodePath(normalizePath(`/_${bytes}`)?.slice(2) ?? text.toWellFormed().replaceAll('%', '%25'))
}

/** Services decode `/%24batch` before they route it, so it must match `/$batch` rather than `/{id}`. */
function literalKeyOf(segment: string): string {
  return decodeValue('path', segment) ?? segment
}

interface Wanted {
  readonly method: string
  readonly segments: readonly string[]
  readonly ignoresCase: boolean
  readonly split: Split
}

function search<T>(
  node: PathNode<T>,
  wanted: Wanted,
  index: number,
  values: readonly string[],
): PathMatch<T> | undefined {
  const { method, segments, ignoresCase } = wanted
  const segment = segments[index]
  if (segment === undefined) {
    const entries = node.byMethod.get(method) ?? (method === 'HEAD' ? node.byMethod.get('GET') : undefined)
    return entries && { entries, values }
  }
  const key = literalKeyOf(segment)
  const literal =
    node.literals.get(key) ?? (ignoresCase ? node.lowerCaseLiterals.get(key.toLowerCase()) : undefined)
  let match = literal && search(literal, wanted, index + 1, values)
  for (const template of node.templates) {
    if (match) break
    const captured = capture(template.literalParts, segment, wanted)
    match = captured && search(template, wanted, index + 1, [...values, ...captured])
  }
  return match
}

function capture(
  texts: readonly string[],
  segment: string,
  { ignoresCase, split }: Wanted,
): string[] | undefined {
  // Both are percent-encoded ASCII, so their length stays the same.
  const fold = (text: string) => (ignoresCase ? text.toLowerCase() : text)
  return split(texts.map(fold), fold(segment))?.map(([start, end]) => segment.slice(start, end))
}
