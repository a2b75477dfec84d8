// Sign-in with the real Keycloak. Its start takes most of the time, so all suites that need it run from this
// file.
//
// `kc.sh` and `oauth2-proxy` must be on the PATH. After `.ci/release identity` has installed them:
//   programs=$PWD/node_modules/.cache/programs
//   export PATH=$programs/keycloak-26.5.6/bin:$programs/bin:$PATH
import { CleanupStack } from '../../src/base/cleanup-stack.ts'
import { requireProgram } from '../support/programs/program.ts'
import { adminSignInSuite } from './keycloak/admin-sign-in-suite.ts'
import { bearerSuite } from './keycloak/bearer-suite.ts'
import { oauth2ProxySuite } from './keycloak/oauth2-proxy-suite.ts'
import { oidcSuite } from './keycloak/oidc-suite.ts'
import { openidConnectSuite } from './keycloak/openid-connect-suite.ts'
import { Stage } from './keycloak/stage.ts'

describe('Keycloak', () => {
  const resources = new CleanupStack()
  let stage: Stage

  before(async function () {
    // Keycloak needs minutes for its start on a busy machine, and a wait gets a third of this time.
    this.timeout(1_800_000)
    const programs = {
      keycloak: requireProgram(this, 'kc.sh'),
      chromium: requireProgram(this, 'chromium-headless-shell'),
    }
    stage = await Stage.start(programs, resources)
  })
  after(() => resources.release())

  // The first suite also warms Keycloak up, before the recipes call it with their default timeouts.
  bearerSuite(() => stage)
  openidConnectSuite(() => stage)
  oidcSuite(() => stage)
  oauth2ProxySuite(() => stage)
  adminSignInSuite(() => stage)
})
