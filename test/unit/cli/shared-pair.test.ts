import { createPrivateKey, X509Certificate } from 'node:crypto'
import { mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { codeOf } from '../../../src/base/errors.ts'
import { writeSharedPair } from '../../../src/cli/shared-pair.ts'

const dayMs = 24 * 60 * 60 * 1000

describe('a new shared certificate', () => {
  let dir: string
  let cert: string
  let key: string
  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-pair-'))
    cert = join(dir, 'cert')
    key = join(dir, 'key')
  })
  afterEach(() => rm(dir, { recursive: true }))

  it("has Kong's name, and serves both ends of a link", async () => {
    await writeSharedPair(cert, key)
    const parsed = new X509Certificate(await readFile(cert))
    expect(parsed).to.include({ subject: 'CN=kong_clustering', ca: false })
    expect(parsed.keyUsage).to.deep.equal(['1.3.6.1.5.5.7.3.1', '1.3.6.1.5.5.7.3.2'])
    expect(parsed.checkPrivateKey(createPrivateKey(await readFile(key)))).to.equal(true)
  })

  it('is valid for the requested days, even on a clock that is behind', async () => {
    const end = await writeSharedPair(cert, key, 7)
    const { validFromDate, validToDate } = new X509Certificate(await readFile(cert))
    expect(validFromDate.getTime()).to.be.below(Date.now() - 30 * 60_000)
    expect(validToDate.getTime()).to.be.closeTo(end.getTime(), 1000)
    expect(Math.round((end.getTime() - Date.now()) / dayMs)).to.equal(7)
  })

  it('has a key that only its owner can read', async () => {
    await writeSharedPair(cert, key)
    expect((await stat(key)).mode & 0o777).to.equal(0o600)
  })

  for (const name of ['cert', 'key']) {
    it(`leaves an existing ${name} as it is, and writes no other file`, async () => {
      await writeFile(join(dir, name), 'old')
      expect(await writeSharedPair(cert, key).catch(codeOf)).to.equal('would-overwrite')
      expect(await readdir(dir)).to.deep.equal([name])
      expect(await readFile(join(dir, name), 'utf8')).to.equal('old')
    })
  }

  it('leaves no certificate if the folder of its key is missing', async () => {
    expect(await writeSharedPair(cert, join(dir, 'no/key')).catch(codeOf)).to.equal('file-not-written')
    expect(await readdir(dir)).to.deep.equal([])
  })
})
