// A temporary git repository with one empty commit.
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

export class ScratchRepository {
  readonly dir = mkdtempSync(join(tmpdir(), 'troop-repository-'))
  /** With these variables, git uses this repository in any directory. */
  readonly env = { GIT_DIR: join(this.dir, '.git'), GIT_WORK_TREE: this.dir }

  constructor() {
    this.git('init', '-q')
    this.commit()
  }

  git(...args: readonly string[]): string {
    return execFileSync('git', args, { cwd: this.dir, encoding: 'utf8' }).trim()
  }

  commit(): void {
    const author = ['-c', 'user.name=Test', '-c', 'user.email=test@example.com']
    this.git(...author, 'commit', '--allow-empty', '--no-gpg-sign', '-m', 'test')
  }

  [Symbol.dispose](): void {
    rmSync(this.dir, { recursive: true })
  }
}
