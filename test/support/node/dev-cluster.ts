// Inspects the cluster of a `troop dev` whose embedded Postgres lies in the folder `server` of its home.
import { access, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { codeOf } from '../../../src/base/errors.ts'
import { lockHolderPid } from '../../../src/base/os/pid-lock-file.ts'
import { workingDirAt } from '../../../src/node/host/working-dir.ts'

export function devPid(home: string, node: number | string): Promise<number | undefined> {
  return lockHolderPid(workingDirAt(join(home, '.troop', 'dev', `node-${node}`)).pidFile)
}

export async function expectNothingRuns(home: string): Promise<void> {
  for (const name of await readdir(join(home, '.troop', 'dev')))
    if (name.startsWith('node-'))
      expect(await devPid(home, name.slice('node-'.length)), name).to.equal(undefined)
  // Postgres deletes this file as the last thing that it does.
  expect(await access(join(home, 'server', 'data', 'postmaster.pid')).catch(codeOf)).to.equal('ENOENT')
}

/** An example is a comment, and the indented lines below it. */
export function examplesIn(text: string): { what: string; command: string }[] {
  const found = [...text.matchAll(/^ {2}# (.*)\n((?: {2}[^#].*\n)+)/gm)]
  return found.map(([, what = '', command = '']) => ({ what, command: command.trim() }))
}
