import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { Keyring } from '../../../src/base/keyring.ts'
import { KeyringProblems } from '../../../src/features/keyring/keyring-problems.ts'
import { standaloneAdminOptions } from '../../../src/testing/standalone-admin.ts'
import { testKey } from '../../support/node/keyring.ts'

/** @param keys  the last one is active */
function reasonsWith(...keys: string[]): string {
  const keyring = new Keyring(keys)
  keyring.assumeActive(keyring.ids.at(-1))
  const { problems } = new KeyringProblems({
    keyring,
    log: standaloneAdminOptions.log,
    read: async () => undefined,
    isUnreachable: () => false,
    plugins: () => [],
    onNewProblem: () => {},
    clock: systemClock,
  })
  return problems.map(({ reason }) => reason).join()
}

describe('the problems of the keyring', () => {
  it('report a first key that is not the active one, since a new datastore would activate it', () => {
    const [first, active] = [testKey('first'), testKey('active')]
    expect(reasonsWith(first.text, active.text)).to.include(`a new database would use ${first.id}`)
  })

  it('report a key that a person has made up, but not a random key', () => {
    for (const key of [
      Buffer.alloc(32).toString('base64'),
      'CorrectHorseBatteryStapleProtectsOurGateway',
      btoa('abcdefghijklmnopqrstuvwxyz-2026\n'),
    ])
      expect(reasonsWith(key), key).to.include('is not random').and.not.include(key)
    for (let i = 0; i < 100; i++) expect(reasonsWith(testKey(`${i}`).text)).to.equal('')
  })
})
