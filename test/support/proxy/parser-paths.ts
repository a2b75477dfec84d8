// Runs a suite with each of the two HTTP/1.1 parser paths: `fast` (Troop's own parser) and `ordinary`
// (node:http). protocol-variants.ts adds HTTP/2.
import { slowTag } from '../../runner/jobs.ts'
import { forRoutesAndApis, type Model, route } from './models.ts'

export const parserPaths = ['fast', 'ordinary'] as const
export type ParserPath = (typeof parserPaths)[number]

/**
 * The node:http variant runs only in `.ci/run`. Even in the fast path variant, node:http serves unusual
 * requests.
 */
export function forEachParserPath(title: string, suite: (parserPath: ParserPath) => void): void {
  describe(`${title}, fast parser path`, () => suite('fast'))
  describe(`${title}, node:http parser path ${slowTag}`, () => suite('ordinary'))
}

/** Like `forEachParserPath` for routes. Kong 0.8 APIs run on the fast path only. */
export function forEachParserPathAndModel(
  title: string,
  suite: (parserPath: ParserPath, model: Model) => void,
): void {
  forRoutesAndApis(`${title}, fast lane`, (model) => suite('fast', model))
  describe(`${title}, node:http parser path, for a route ${slowTag}`, () => suite('ordinary', route))
}
