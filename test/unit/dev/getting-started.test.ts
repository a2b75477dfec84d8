import { readFileSync } from 'node:fs'
import { expect } from 'chai'
import { type DevCluster, gettingStartedLines } from '../../../src/dev/getting-started.ts'
import { workingDirAt } from '../../../src/node/host/working-dir.ts'

function introduce(count: number, given: Partial<DevCluster> = {}): string {
  const nodes = Array.from({ length: count }, (_, i) => ({
    number: i + 1,
    proxy: `http://127.0.0.1:80${i}0`,
    admin: `http://127.0.0.1:80${i}1`,
    dir: workingDirAt(`/home/me/.troop/dev/node-${i + 1}`),
    settingsFile: `/home/me/.troop/dev/node-${i + 1}/settings.sh`,
  }))
  const echo = { url: 'http://127.0.0.1:8009', stop: async () => {} }
  const usual = { troop: 'troop', directory: undefined, home: '/home/me', hasExamples: false, hasKeys: true }
  return gettingStartedLines({ nodes, echo, ...usual, ...given }).join('\n')
}

describe('examples for a local cluster', () => {
  it('mentions only nodes that exist', () => {
    expect(introduce(1)).to.match(/call it at once through node 1\n.*8000\/echo$/m)
    expect(introduce(1)).not.to.match(/kill -9|undefined|:80[1-9]0/)
    expect(introduce(2)).to.match(/call it at once through node 2\n.*8010\/echo$/m)
    expect(introduce(5)).to.match(/call it at once through nodes 2 and 3\n.*8010\/echo; .*8020\/echo$/m)
    expect(introduce(5)).to.match(/kill -9 \$\(cat ~\/\.troop\/dev\/node-5\/troop\.pid\);/)
  })

  it('names the directory in which the commands work', () => {
    expect(introduce(1)).to.match(/^Try, in another terminal:$/m)
    const checkout = introduce(1, { directory: '/src/my troop', troop: 'npm run -s troop --' })
    expect(checkout).to.match(/^Try, in another terminal, after: cd '\/src\/my troop'$/m)
    expect(checkout).to.match(/^ {2}\(\. ~\/\.troop\/dev\/node-1\/settings\.sh; npm run -s troop -- cluster/m)
  })

  it('starts with a cleanup if an earlier run has left entities', () => {
    const comments = (text: string) => [...text.matchAll(/^ {2}# (.*)$/gm)].map(([, comment]) => comment)
    expect(comments(introduce(3)).at(-1)).to.match(/^remove/)
    const again = comments(introduce(3, { hasExamples: true }))
    expect(again[0]).to.match(/^remove/)
    expect(again.slice(1)).to.deep.equal(comments(introduce(3)).slice(0, -1))
  })

  it('creates nothing that README creates, so that both work after each other', () => {
    const made = (text: string) =>
      [...text.matchAll(/-d '?((?:user)?name|paths\[\]|key)=(\S+?)'? /g)].map(([all]) => all)
    const readme = readFileSync('README.md', 'utf8')
    expect(made(readme)).to.include.members(['-d name=hello ', '-d username=alice '])
    expect(made(readme).filter((one) => made(introduce(3)).includes(one))).to.deep.equal([
      '-d name=key-auth ',
    ])
  })

  it('mentions keys only with a keyboard', () => {
    expect(introduce(3)).to.match(/press r/)
    expect(introduce(3, { hasKeys: false })).not.to.match(/press r|r starts/)
  })
})
