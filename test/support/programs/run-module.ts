import { execFile } from 'node:child_process'
import { promisify } from 'node:util'

/** Runs the text of a module in a process of its own. The text may import from `src/`. */
export function runModule(text: string, flags: readonly string[] = []) {
  const located = text.replaceAll("from 'src/", `from '${import.meta.resolve('../../../src/')}`)
  return promisify(execFile)(process.execPath, [...flags, '--input-type=module', '-e', located])
}
