// Helpers for tests of data planes that start while Postgres is down, and so need a sponsor: a control plane
// that vouches for them.
import { expect } from 'chai'
import { runProgram } from '../programs/run-program.ts'
import { troopProgram } from './bundle.ts'
import type { NodeProcess } from './node-process.ts'

/** Runs a command with the settings of a node, and returns its output whatever the exit code. */
export function troopOn(node: NodeProcess, ...words: readonly string[]): Promise<string> {
  return runProgram(process.execPath, troopProgram, ...words, '-c', node.configPath).catch(
    ({ stdout, stderr }) => `${stdout}${stderr}`,
  )
}

/** Launches a data plane, expects `reason` wherever an operator would look, and stops it. */
export async function expectWaiting(node: NodeProcess, statusAddress: string, reason: string): Promise<void> {
  const launched = node.launch().catch(String)
  await node.logged(new RegExp(`Waiting for .*${reason}`))
  const ready = await fetch(`http://${statusAddress}/status/ready`)
  expect(`${ready.status} ${await ready.text()}`)
    .to.match(/^503 /)
    .and.include(reason)
  expect((await troopOn(node, 'status')).replace(/\s+/g, ' ')).to.include(reason)
  node.signal('SIGTERM')
  await launched
}
