// Limits the tests of a release part to the programs that the part declares. Otherwise, a test could pass
// only because `.ci/run` or another part has installed its program on the same machine.
import { chmodSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join, relative } from 'node:path'
import { declaredVariable } from '../support/programs/program.ts'
import { root } from '../support/sources.ts'
import { ciRunPrograms, dependencies } from './dependencies.ts'
import { partOf, programsOf } from './release-parts.ts'

/**
 * Changes this process's environment, so that the restriction also applies to its children. `findProgram`
 * reads the list of declared programs. For commands that use PATH, such as those from the manual, the other
 * programs are hidden behind one that fails.
 * @param file  the path of a test file. Nothing is restricted unless it belongs to a part.
 */
export function restrictPrograms(file: string): Disposable {
  const restore = new DisposableStack()
  const part = partOf(relative(root, file))
  if (part === undefined) return restore
  const declared = programsOf(part)
  const known = [...ciRunPrograms, ...Object.values(dependencies).flatMap(({ provides }) => provides)]
  const dir = mkdtempSync(join(tmpdir(), 'troop-undeclared-'))
  restore.defer(() => rmSync(dir, { recursive: true }))
  // Some tests run programs as other users.
  chmodSync(dir, 0o755)
  for (const name of new Set(known).difference(new Set(declared)))
    symlinkSync(join(import.meta.dirname, 'undeclared-program.sh'), join(dir, name))
  setVariable(declaredVariable, declared.join(' '), restore)
  setVariable('PATH', `${dir}${delimiter}${process.env.PATH}`, restore)
  return restore
}

function setVariable(name: string, value: string, restore: DisposableStack): void {
  const previous = process.env[name]
  process.env[name] = value
  restore.defer(() => {
    if (previous === undefined) delete process.env[name]
    else process.env[name] = previous
  })
}
