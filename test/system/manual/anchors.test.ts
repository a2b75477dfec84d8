// The links of released programs and alerts into the manual keep working when headings are renamed.
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import { parsePage } from '../../../src/build/manual/page.ts'
import { releasedLinks } from '../../support/manual/released-links.ts'
import { hasCommit, lastRelease } from '../../support/node/released-checkout.ts'
import { root } from '../../support/sources.ts'

describe('anchors of the manual @slow', () => {
  it('renders aliases, hides them from the search, and shows other HTML as text', () => {
    const aliases = '<a id="old"></a>\n<a id="older"></a>'
    const { html, sections } = parsePage(
      'a.md',
      `# A\n\nOne\n\n${aliases}\n\n## B\n\nTwo <a id="inline"></a>`,
    )
    expect(idsOf(html)).to.deep.equal(['a', 'old', 'older', 'b'])
    expect(html).to.include('<p>Two &#60;a id=')
    expect(sections.map(({ text }) => text)).to.deep.equal(['One', 'Two '])
  })

  it(`keeps every page of ${lastRelease.version}`, async function () {
    const { commit } = lastRelease
    if (!(await hasCommit(commit))) {
      console.warn(`      no commit ${commit} in this clone: git fetch --unshallow`)
      this.skip()
    }
    const paths = git('ls-tree', '-r', '--name-only', commit, 'docs')
      .split('\n')
      .filter((path) => /^docs\/(?!archive\/|internals\/).*\.md$/.test(path))
    expect(paths).to.not.be.empty
    expect(paths.filter((path) => !existsSync(join(root, path)))).to.deep.equal([])
  })

  it('keeps the anchors to which released programs and alerts link', () => {
    const lost = releasedLinks.filter((link) => {
      const [page = '', id = ''] = link.split('#')
      return !idsOf(parsePage(page, readFileSync(join(root, 'docs', page), 'utf8')).html).includes(id)
    })
    expect(lost, 'add <a id="old-anchor"></a> above the renamed heading').to.deep.equal([])
  })
})

function idsOf(html: string): string[] {
  return [...html.matchAll(/<(?:a|h\d) id="([^"]+)">/g)].map(([, id = '']) => id)
}

function git(...args: readonly string[]): string {
  return execFileSync('git', ['-C', root, ...args], { encoding: 'utf8' })
}
