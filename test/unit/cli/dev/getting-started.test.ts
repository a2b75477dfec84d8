import { readFileSync } from 'node:fs'
import { expect } from 'chai'
import { type DevCluster, gettingStartedPages } from '../../../../src/cli/dev/getting-started.ts'
import { workingDirAt } from '../../../../src/node/host/working-dir.ts'

/** Ports have five digits, as they do where the default ones are taken. */
function pagesOf(count: number, given: Partial<DevCluster> = {}) {
  const nodes = Array.from({ length: count }, (_, i) => ({
    number: i + 1,
    proxy: `http://127.0.0.1:480${i}0`,
    httpsPort: `484${i}3`,
    admin: `http://127.0.0.1:480${i}1`,
    dir: workingDirAt(`/home/me/.troop/dev/node-${i + 1}`),
    settingsFile: `/home/me/.troop/dev/node-${i + 1}/settings.sh`,
  }))
  const echo = { url: 'http://127.0.0.1:48009', stop: async () => {} }
  const usual = { troop: 'troop', directory: undefined, home: '/home/me', hasExamples: false, hasKeys: true }
  return gettingStartedPages({ nodes, echo, moreFile: '/home/me/.troop/dev/more.txt', ...usual, ...given })
}

function introduce(count: number, given: Partial<DevCluster> = {}): string {
  return pagesOf(count, given).flat().join('\n')
}

describe('examples for a local cluster', () => {
  const checkout = { directory: '/src/my troop', troop: 'npm run -s troop --' }

  it("begins with the Admin UI's address and three things to try", () => {
    const [first] = pagesOf(3)
    expect(first.join('\n')).to.include('The Admin UI is at http://127.0.0.1:48001/')
    expect(first.filter((line) => line.startsWith('  # '))).to.have.length(3)
  })

  it('lists the ports for HTTPS, as far as they fit', () => {
    expect(introduce(1)).to.include('HTTPS on port 48403.')
    expect(introduce(3)).to.include('HTTPS on ports 48403, 48413, 48423.')
    expect(introduce(9)).to.include('HTTPS on ports 48403, 48413, 48423, 48433, 48443 …')
  })

  it('fits every page on a screen of 80 by 24, with the table of three nodes', () => {
    const [startLines, tableAndCursorLines] = [4, 6]
    for (const given of [{}, { hasExamples: true }, { hasKeys: false }]) {
      const pages = pagesOf(3, { ...checkout, ...given })
      expect(pages.flat().filter((line) => line.length > 80)).to.deep.equal([])
      expect(startLines + pages[0].length + tableAndCursorLines).to.be.at.most(24)
      for (const page of pages) expect(page.length + tableAndCursorLines).to.be.at.most(24)
    }
  })

  it('mentions only nodes that exist', () => {
    expect(introduce(1)).to.match(/call it right away through node 1\n.*8000\/echo$/m)
    expect(introduce(1)).not.to.match(/kill -9|undefined|:480[1-9]0/)
    expect(introduce(2)).to.match(/call it right away through node 2\n.*8010\/echo$/m)
    expect(introduce(5)).to.match(/call it right away through node 3\n.*8020\/echo$/m)
    expect(introduce(5)).to.match(/kill -9 \$\(cat ~\/\.troop\/dev\/node-5\/troop\.pid\)$/m)
  })

  it('shows the directory in which the commands work', () => {
    expect(introduce(1)).to.match(/^More to try:$/m)
    const text = introduce(1, checkout)
    expect(text).to.match(/^More to try, after: cd '\/src\/my troop'$/m)
    expect(text).to.match(/^ {2}\(\. ~\/\.troop\/dev\/node-1\/settings\.sh; npm run -s troop -- cluster/m)
  })

  it('starts with a cleanup if an earlier run has left entities', () => {
    const comments = (text: string) => [...text.matchAll(/^ {2}# (.*)$/gm)].map(([, comment]) => comment)
    expect(comments(introduce(3)).at(-1)).to.match(/^clean up/)
    const again = comments(introduce(3, { hasExamples: true }))
    expect(again[0]).to.match(/^clean up/)
    expect(again.slice(1)).to.deep.equal(comments(introduce(3)).slice(0, -1))
  })

  it('creates nothing that README creates, so that both can be run one after the other', () => {
    const made = (text: string) =>
      [...text.matchAll(/-d '?((?:user)?name|paths\[\]|key)=(\S+?)'? /g)].map(([all]) => all)
    const readme = readFileSync('README.md', 'utf8')
    expect(made(readme)).to.include.members(['-d name=hello ', '-d username=alice '])
    expect(made(readme).filter((one) => made(introduce(3)).includes(one))).to.deep.equal([
      '-d name=key-auth ',
    ])
  })

  it('mentions keyboard shortcuts only if there is a keyboard, and otherwise the file with the other examples', () => {
    expect(introduce(3)).to.include('press r').and.include('Press m').and.not.include('more.txt')
    expect(introduce(3, { hasKeys: false }))
      .to.include('~/.troop/dev/more.txt')
      .and.not.match(/press/i)
  })
})
