// The configuration of the session plugin, and the entity that stores sessions.
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { declaredRole } from '../../../../src/model/plugin-traits.ts'
import { secretsGrantAccess } from '../../../../src/model/secrets/placeholder-secrets.ts'
import { tableOf } from '../../../../src/model/stored.ts'
import { session } from '../../../../src/plugins/shipped/session/session.ts'
import {
  entityNamed,
  fileErrorsOf,
  maskedStringsOf,
  writeConfig,
} from '../../../support/plugins/written-rows.ts'

describe('the configuration of session', () => {
  it('warns only of cookies that browsers would drop', async () => {
    const insecure = { cookie_secure: false }
    const cases: [JsonObject, warning: string][] = [
      [insecure, ''],
      [{ cookie_name: '__Secure-s', cookie_domain: 'a.test', cookie_path: '/a' }, ''],
      [{ ...insecure, remember_cookie_name: '__Secure-r' }, ''],
      [{ cookie_name: 'remember' }, ''],
      [{ ...insecure, cookie_name: '__HOST-s' }, '__Host-'],
      [{ cookie_name: '__Host-s', cookie_path: '/a' }, '__Host-'],
    ]
    for (const [config, warning] of cases)
      expect((await writeConfig('session', config)).warnings, JSON.stringify(config))[
        warning ? 'include' : 'equal'
      ](warning)
  })

  it('accepts each field of Kong 3.1 under its new name, also from a form', async () => {
    const former = {
      cookie_idletime: '5',
      cookie_samesite: 'None',
      cookie_httponly: 'false',
      cookie_discard: '7',
      cookie_persistent: 'true',
    }
    expect((await writeConfig('session', former, true)).row).include({
      idling_timeout: 5,
      cookie_same_site: 'None',
      cookie_http_only: false,
      stale_ttl: 7,
      remember: true,
    })
  })

  it('keeps the defaults if the fields of Kong 3.1 are null', async () => {
    const { row } = await writeConfig('session', { cookie_lifetime: null, cookie_samesite: null })
    expect(row).include({ rolling_timeout: 3600, cookie_same_site: 'Strict' })
  })

  it("drops Kong Enterprise's switches from a file only while they are off", async () => {
    expect(await fileErrorsOf('session', { hash_subject: false, store_metadata: false })).equal('')
    expect(await fileErrorsOf('session', { hash_subject: true })).include('hash_subject')
  })

  it('masks only the secret for read-only tokens, since it is enough to impersonate any consumer', () => {
    const [plugins, row] = [entityNamed('plugins'), { name: 'session' }]
    expect(maskedStringsOf(session)).deep.equal(['secret'])
    expect([secretsGrantAccess(plugins, row), declaredRole(plugins.traitsOf?.(row), {})]).deep.equal([
      true,
      'finds-consumers',
    ])
  })
})

describe('a stored session', () => {
  const entity = entityNamed('sessions')

  it('hides its id and its data from read-only tokens', () => {
    expect(maskedStringsOf(entity)).members(['session_id', 'data'])
  })

  it('is addressed by session_id, is deleted when it expires, and is not part of the configuration', () => {
    expect(tableOf(entity)).include({ alias: 'session_id', expires: 'expires_at' })
    expect(entity.isIssued).equal(true)
  })
})
