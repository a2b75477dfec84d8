import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { expect } from 'chai'
import {
  findAccount,
  mayEnter,
  userNameVariables,
} from '../../../../../src/datastore/postgres/embedded/embedded-account.ts'

describe('the account of the embedded server', () => {
  const passwd = [
    'root:x:0:0:root:/root:/bin/sh',
    'nobody:x:65534:65533:nobody:/:/sbin/nologin',
    'postgres:x:101:104:PostgreSQL:/var/lib/postgresql:/bin/sh',
  ]

  it('is postgres if it exists', () => {
    expect(findAccount(passwd.join('\n'))).to.deep.equal({ name: 'postgres', uid: 101, gid: 104 })
  })

  it('is nobody if postgres does not exist', () => {
    expect(findAccount(passwd.slice(0, 2).join('\n'))).to.deep.equal({
      name: 'nobody',
      uid: 65534,
      gid: 65533,
    })
  })

  it('is undefined if the system has neither', () => {
    expect(findAccount(`${passwd[0]}\n`)).to.equal(undefined)
  })

  it('needs an entry in /etc/passwd without nss_wrapper, and the error suggests the remedy', async () => {
    const { userInfo } = os
    os.userInfo = () => {
      throw new Error('uv_os_get_passwd returned ENOENT')
    }
    syncBuiltinESMExports()
    try {
      const error = await userNameVariables(os.tmpdir(), []).catch((thrown) => thrown)
      expect(error.message).to.include('no entry in /etc/passwd')
      expect(error.hint).to.match(/postgres\.host.*libnss-wrapper/)
    } finally {
      os.userInfo = userInfo
      syncBuiltinESMExports()
    }
  })

  it('is checked only against the permission bits of its own class (owner, group or other)', () => {
    const account = { name: 'postgres', uid: 101, gid: 104 }
    const cases = [
      [{ uid: 101, gid: 0, mode: 0o40700 }, true],
      [{ uid: 101, gid: 0, mode: 0o40077 }, false],
      [{ uid: 0, gid: 104, mode: 0o40710 }, true],
      [{ uid: 0, gid: 104, mode: 0o40705 }, false],
      [{ uid: 0, gid: 0, mode: 0o40701 }, true],
      [{ uid: 0, gid: 0, mode: 0o40770 }, false],
    ] as const
    for (const [permissions, may] of cases) {
      expect(mayEnter(permissions, account), permissions.mode.toString(8)).to.equal(may)
    }
  })
})
