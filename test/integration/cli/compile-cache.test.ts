// The program's compiled code is cached for the next run.
import { execFile } from 'node:child_process'
import { readdir } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { root } from '../../support/sources.ts'

/**
 * Prints the cache in use. Other processes of this checkout write to the same one, so its files prove little.
 */
const observer = `data:text/javascript,
  import module from 'node:module';
  process.once('exit', () => console.log(module.getCompileCacheDir()))`

describe('compile cache', () => {
  it('stores compiled code with the program, unless NODE_DISABLE_COMPILE_CACHE is set @slow', async () => {
    const { NODE_COMPILE_CACHE: _, ...env } = process.env
    expect(await cacheOf({ ...env, NODE_DISABLE_COMPILE_CACHE: '1' })).equal('undefined')
    const cache = await cacheOf(env)
    expect(dirname(cache)).equal(join(root, 'node_modules', '.cache', 'compiled'))
    expect(await readdir(cache)).not.deep.equal([])
  })
})

async function cacheOf(env: NodeJS.ProcessEnv): Promise<string> {
  const words = ['--import', observer, join(root, 'src', 'bin.ts'), 'version']
  const { stdout } = await promisify(execFile)(process.execPath, words, { env })
  return stdout.trim().split('\n').at(-1) as string
}
