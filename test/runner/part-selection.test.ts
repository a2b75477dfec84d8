import { execFileSync, spawnSync } from 'node:child_process'
import { appendFileSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect } from 'chai'
import { root } from '../support/sources.ts'
import { selectParts } from './part-selection.ts'
import { partNames } from './release-parts.ts'

describe('the arguments of .ci/release @slow', () => {
  const last = 'HEAD~..HEAD'
  let dir: string

  const git = (...args: string[]) =>
    execFileSync('git', ['-c', 'user.name=test', '-c', 'user.email=test@example.com', ...args], {
      cwd: dir,
      stdio: 'pipe',
    })

  function commit(...paths: string[]): void {
    for (const path of paths) {
      mkdirSync(dirname(join(dir, path)), { recursive: true })
      appendFileSync(join(dir, path), 'a line\n')
    }
    git('add', '--all')
    git('commit', '--allow-empty', '--no-gpg-sign', '--message=change')
  }

  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), 'troop-range-'))
    git('init')
    commit()
  })
  afterEach(() => rmSync(dir, { recursive: true }))

  const cases: [kind: string, path: string, parts: string[]][] = [
    ['a listed file', 'docs/deploy/alerts.yml', ['image', 'monitoring']],
    ['any file in a listed directory', 'docs/deploy/chart/.new/ü b', ['image', 'chart', 'kubelet']],
    ['a name that only starts like a listed one', 'test/benches/a.ts', []],
    ['a test file', 'test/clients/llama.test.ts', ['ai']],
    [
      'a test file that other versions of Node repeat',
      'test/integration/base/standard-stream.test.ts',
      ['node-24.9', 'node-26'],
    ],
    ['a test file of .ci/run', 'test/clients/curl.test.ts', []],
    ['a support file that is imported indirectly', 'test/support/programs/keycloak-realm.ts', ['identity']],
    ['a Go module', 'test/clients/programs/pebble/go.mod', ['identity']],
    ['code in the scope of mutation testing', 'src/plugins/shipped/ip-restriction/new.ts', ['mutation']],
  ]
  for (const [kind, path, parts] of cases) {
    it(`select ${parts.join(' and ') || 'nothing'} for ${kind}`, () => {
      commit(path)
      expect(selectParts([last], dir).parts).to.deep.equal(parts)
    })
  }

  it('select by both names of a renamed file, and by a deleted one', () => {
    commit('test/bench/a.ts', 'test/model/b.pml')
    git('mv', 'test/bench/a.ts', 'test/model/a.ts')
    commit()
    expect(selectParts([last], dir).parts).to.deep.equal(['models', 'benchmarks'])
    git('rm', 'test/model/b.pml')
    commit()
    expect(selectParts([last], dir).parts).to.deep.equal(['models'])
  })

  it('add up names and ranges, and report the files that selected each part', () => {
    commit('LICENSE', ...['a', 'b', 'c', 'd'].map((name) => `test/bench/${name}`))
    commit('test/model/a')
    expect(selectParts(['zones', 'HEAD~2..', 'models'], dir)).to.deep.equal({
      parts: ['zones', 'models', 'benchmarks'],
      report: [
        'HEAD~2.. changes 6 file(s), and selects 2 part(s)',
        '  models: test/model/a',
        '  benchmarks: test/bench/a, test/bench/b, test/bench/c and 1 more',
      ],
    })
  })

  it('select all parts if there are none, but no part for an empty range', () => {
    expect(selectParts([], dir).parts).to.deep.equal(partNames)
    expect(selectParts(['HEAD..HEAD'], dir).parts).to.deep.equal([])
  })

  it('are rejected with exit code 2 if one is neither a part nor a range', () => {
    for (const [word, message] of [
      ['nowhere..HEAD', /^cannot read the range nowhere\.\.HEAD: /],
      ['--src-prefix=..', /^cannot read the range/],
      ['HEAD', /^there is no part HEAD; use a range such as COMMIT\.\.HEAD, or: image /],
    ] as const) {
      const args = ['test/runner/install-plan.ts', 'chart', word]
      const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd: root, encoding: 'utf8' })
      expect({ status, stdout }, word).to.deep.equal({ status: 2, stdout: '' })
      expect(stderr).to.match(message)
    }
  })
})
