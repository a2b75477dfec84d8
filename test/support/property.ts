/**
 * Defines a costly property-based test twice: with a tenth of its cases for `npm test`, and with all of them
 * for `.ci/run`.
 */
export function itHolds(title: string, cases: number, test: (numRuns: number) => unknown): void {
  it(title, () => test(Math.ceil(cases / 10)))
  it(`${title}, in ${cases} cases @slow`, () => test(cases))
}
