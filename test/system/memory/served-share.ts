// How much of an overload a node serves depends on the machine and on timing, so it is a figure to compare
// between releases. Only a collapse fails a test.
import { expect } from 'chai'

const shareMin = 1 / 20

/** Prints the figure, and fails if the node has served almost nothing. */
export function reportServed(load: string, served: number, offered: number): void {
  console.log(`      figure: ${load}: ${served} of ${offered} served`)
  expect(served, load).to.be.at.least(offered * shareMin)
}
