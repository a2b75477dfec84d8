// Runs seeds until an invariant fails, and prints the number of seeds and that invariant. Prints `none` if
// all invariants hold.
import { planOf } from './plan.ts'
import { runPlan } from './run.ts'

const [first, most] = process.argv.slice(2).map(Number) as [number, number]
const hybrid = process.argv.includes('--hybrid')
const plain = process.argv.includes('--plain')
let said = 'none'
for (let count = 1; count <= most && said === 'none'; count++) {
  const { violation } = await runPlan(planOf({ seed: first + count - 1, hybrid, plain }))
  if (violation) said = `${count} ${violation.claim}`
}
process.stdout.write(`${said}\n`)
// Does not wait for anything that an injected mistake has left running.
process.exit(0)
