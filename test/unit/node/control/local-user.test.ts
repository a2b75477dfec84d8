import { hostname, userInfo } from 'node:os'
import { expect } from 'chai'
import { localUser, signUser, verifyUser } from '../../../../src/node/control/local-user.ts'

describe('the user of a local command', () => {
  it('is the one who called sudo', () => {
    expect(localUser({ SUDO_USER: 'ann' })).to.match(/^ann on \S+$/)
  })

  it('is the owner of the process without sudo', () => {
    expect(localUser({})).to.equal(`${userInfo().username} on ${hostname()}`)
  })

  it('is trusted only if it is signed with the token of the node', () => {
    const signed = signUser('zoë on gw-1', 'token')
    expect(verifyUser(signed, 'token')).to.equal('zoë on gw-1')
    const renamed = signed.replace(/^[^.]+/, Buffer.from('deploy').toString('base64url'))
    for (const forged of [signUser('zoë on gw-1', 'other'), renamed, 'deploy', '.'])
      expect(verifyUser(forged, 'token'), forged).to.equal(undefined)
  })
})
