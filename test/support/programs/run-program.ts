// Runs programs to completion.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'

/** Resolves with the output. Rejects with the standard error if the program fails or exceeds four minutes. */
export async function runProgram(program: string, ...args: readonly string[]): Promise<string> {
  const options = { maxBuffer: 64 * 1024 * 1024, timeout: 240_000 }
  return (await promisify(execFile)(program, args, options)).stdout
}
