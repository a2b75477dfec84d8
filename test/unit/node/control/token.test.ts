import { mkdir, mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { systemRandom } from '../../../../src/base/random.ts'
import { readControlAccess, readCopyId, writeControlAccess } from '../../../../src/node/control/token.ts'

describe('the file with the control token', () => {
  const access = { address: '127.0.0.1:1', token: 'ab'.repeat(32) }
  let dir: string
  let path: string

  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-token-'))
    path = join(dir, 'control')
  })
  afterEach(() => rm(dir, { recursive: true }))

  it('keeps the id of the local copy, with and without a token', async () => {
    const read = async () => [await readControlAccess(path), await readCopyId(path)]
    expect(await read()).to.deep.equal([undefined, undefined])
    await writeControlAccess(path, { ...access, copy: 'one' }, systemRandom)
    expect(await read()).to.deep.equal([access, 'one'])
    await writeControlAccess(path, { copy: 'two' }, systemRandom)
    expect(await read()).to.deep.equal([undefined, 'two'])
  })

  it('is rejected if its token has more than 32 bytes in hex', async () => {
    for (const token of [`x${access.token}`, `${access.token}x`]) {
      await writeControlAccess(path, { ...access, token }, systemRandom)
      expect(await readControlAccess(path).catch(String)).to.include('does not contain a control token')
    }
  })

  it('leaves no token behind if it cannot be replaced, and reports that it cannot be read', async () => {
    await mkdir(path)
    expect(await writeControlAccess(path, access, systemRandom).catch(({ code }) => code)).to.equal('EISDIR')
    expect(await readdir(dir)).to.deep.equal(['control'])
    expect(await readControlAccess(path).catch(String)).to.include('cannot be read by this user')
  })
})
