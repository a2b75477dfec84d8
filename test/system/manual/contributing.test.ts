// The pages for contributors, checked against the sources.
import { existsSync, mkdtempDisposableSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join, relative } from 'node:path'
import { expect } from 'chai'
import { runProgram } from '../../support/programs/run-program.ts'
import { root } from '../../support/sources.ts'

const pageOf = (name: string) => readFileSync(join(root, `docs/internals/${name}.md`), 'utf8')

describe('the pages for contributors', () => {
  it('have recipes that compile at the paths in their first lines', async () => {
    using folder = mkdtempDisposableSync(join(tmpdir(), 'troop-recipes-'))
    // An indented block is a fragment in a list of steps.
    const recipes = [...pageOf('contributing').matchAll(/^```ts\n(?:\/\/ (\S+)\n)?(.*?)```/gms)]
    expect(recipes).to.have.length.above(1)
    for (const [, path = '', code = ''] of recipes) {
      const home = relative(folder.path, join(root, dirname(path)))
      writeFileSync(join(folder.path, basename(path)), code.replaceAll("from '../", `from '${home}/../`))
    }
    const project = {
      extends: join(root, 'tsconfig.json'),
      compilerOptions: { rootDir: '/' },
      include: ['*.ts'],
    }
    writeFileSync(join(folder.path, 'tsconfig.json'), JSON.stringify(project))
    writeFileSync(join(folder.path, 'package.json'), '{ "type": "module" }')
    symlinkSync(join(root, 'node_modules'), join(folder.path, 'node_modules'))
    const compiling = runProgram(join(root, 'node_modules/.bin/tsc'), '-p', folder.path)
    expect(await compiling.catch((error) => `${error}${error.stdout}`)).to.equal('')
  })

  it('mention only files and folders that exist', () => {
    const named = ['contributing', 'releasing'].flatMap(
      (name) => pageOf(name).match(/(?<=`)(src|test|migrations|docs)\/[\w./-]+(?=`)/g) ?? [],
    )
    const tree = String(readFileSync(join(root, 'src/README.md'), 'utf8').split('## Subdirectories')[1])
    const parents: string[] = []
    for (const [, indent = '', name = ''] of tree.matchAll(/^( {0,4})([\w-]+)\//gm)) {
      parents.splice(indent.length / 2, Infinity, name)
      named.push(join('src', ...parents))
    }
    expect(named).to.include('src/node/steps')
    expect(named.filter((path) => !existsSync(join(root, path)))).to.deep.equal([])
  })
})
