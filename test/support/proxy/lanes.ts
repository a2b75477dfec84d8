// Runs a suite with each of the two HTTP/1.1 parsers. protocol-variants.ts adds HTTP/2.
import { slowTag } from '../../runner/jobs.ts'
import { forRoutesAndApis, type Model, route } from './models.ts'

export const lanes = ['fast', 'ordinary'] as const
export type Lane = (typeof lanes)[number]

/**
 * The ordinary lane belongs to `.ci/run`. Even in the fast lane, the node:http path serves unusual
 * requests.
 */
export function inEachLane(title: string, suite: (lane: Lane) => void): void {
  describe(`${title}, fast lane`, () => suite('fast'))
  describe(`${title}, ordinary lane ${slowTag}`, () => suite('ordinary'))
}

/** Like `inEachLane` for routes. APIs run in the fast lane only. */
export function inEachLaneAndModel(title: string, suite: (lane: Lane, model: Model) => void): void {
  forRoutesAndApis(`${title}, fast lane`, (model) => suite('fast', model))
  describe(`${title}, ordinary lane, for a route ${slowTag}`, () => suite('ordinary', route))
}
