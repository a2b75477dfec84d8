// The package as npm makes it from a checkout, for a dependency on git as well as for `npm pack`.
import { execFile } from 'node:child_process'
import { cp, mkdir, mkdtemp, readdir, rm, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { root } from '../support/sources.ts'

const run = promisify(execFile)

describe('npm package', () => {
  it('contains the page and a program that starts, also if npm builds it from git', async () => {
    const dir = await mkdtemp(join(tmpdir(), 'troop-package-'))
    try {
      const [checkout, installed] = [join(dir, 'checkout'), join(dir, 'installed')]
      const without = ['.git', 'dist', 'node_modules'].map((name) => join(root, name))
      await cp(root, checkout, { recursive: true, filter: (path) => !without.includes(path) })
      await mkdir(installed)
      for (const place of [checkout, installed])
        await symlink(join(root, 'node_modules'), join(place, 'node_modules'))

      await run('npm', ['run', 'prepare'], { cwd: checkout })
      await run('npm', ['pack', '--ignore-scripts', '--pack-destination', dir], { cwd: checkout })
      await run('tar', ['xf', join(dir, 'troop-0.4.0.tgz'), '-C', installed, '--strip-components=1'])
      const { stdout } = await run(process.execPath, [join(installed, 'dist', 'src', 'bin.js'), 'version'])
      expect(stdout).to.equal('troop version: 0.4.0\n')
      const { packageFile } = await import(join(installed, 'dist', 'src', 'base', 'os', 'version.js'))
      expect(await readdir(packageFile('dist/page/'))).to.include.members(['page.js', 'page.css'])
    } finally {
      await rm(dir, { recursive: true, force: true })
    }
  })
})
