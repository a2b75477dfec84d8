// Gets a JWT of each kind from Keycloak, by the flows in which Keycloak hands them out.
import { once } from 'node:events'
import { createServer } from 'node:net'
import { createInterface } from 'node:readline'
import { CleanupStack } from '../../../src/base/cleanup-stack.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { freePort } from '../../support/network/free-port.ts'
import { audienceMapper, type Realm, type User } from '../../support/programs/keycloak-realm.ts'
import { claimsOf, type Stage } from './stage.ts'

/**
 * Returns the tokens by their kind. As far as their kind allows it, they are for the client `gateway` and of
 * active sessions, so only the kind can be the reason for a rejection.
 */
export async function signedTokens(stage: Stage): Promise<Record<string, string>> {
  const resources = new CleanupStack()
  try {
    const application = resources.use('application', await new Upstream().start())
    await stage.realm.putClient('gateway', {
      directAccessGrantsEnabled: true,
      serviceAccountsEnabled: true,
      frontchannelLogout: false,
      redirectUris: [application.url],
      protocolMappers: [audienceMapper('gateway')],
      attributes: { 'backchannel.logout.url': application.url, 'user.info.response.signature.alg': 'RS256' },
    })
    const user = await stage.realm.addUser()
    return {
      ...(await ofSignIn(stage, user, application.url)),
      ...(await withoutBrowser(stage.realm, user)),
      'logout token': await logoutToken(stage.realm, application),
      'action token': await actionToken(stage.realm, user, resources),
    }
  } finally {
    await resources.release()
  }
}

async function ofSignIn(stage: Stage, user: User, redirect_uri: string) {
  const { realm, browser } = stage
  const query = { client_id: 'gateway', redirect_uri, scope: 'openid', response_type: 'code' }
  const url = `${realm.endpoint('auth')}?${new URLSearchParams({ ...query, response_mode: 'jwt' })}`
  const responseIn = (shown: { url: string }) => String(new URL(shown.url).searchParams.get('response'))
  await browser.reset()
  const refusal = responseIn(await stage.open(`${url}&prompt=none`))
  const approval = responseIn(await stage.signIn(`${url}&nonce=once`, user))
  const { code } = claimsOf(approval)
  const tokens = await realm.grant('gateway', { grant_type: 'authorization_code', code, redirect_uri })
  const headers = { authorization: `Bearer ${tokens.access_token}` }
  const cookies = await browser.cookiesFor(`${realm.issuer}/`)
  return {
    'access token of a user': tokens.access_token,
    'ID token of a sign-in': tokens.id_token,
    'refresh token': tokens.refresh_token,
    'user info': await (await fetch(realm.endpoint('userinfo'), { headers })).text(),
    'authorization response with an error': refusal,
    'authorization response with a code': approval,
    'identity cookie': String(/KEYCLOAK_IDENTITY=([^;]+)/.exec(cookies)?.[1]),
  }
}

async function withoutBrowser(realm: Realm, user: User) {
  const offline = await grantByPassword(realm, user, 'openid offline_access')
  const program = await realm.grant('gateway', { grant_type: 'client_credentials' })
  const initial = await realm.ask('POST', '/clients-initial-access', { count: 1, expiration: 1800 })
  return {
    'access token of a program': program.access_token,
    'ID token without a nonce': offline.id_token,
    'offline token': offline.refresh_token,
    'token for the registration of clients': initial.token,
  }
}

async function logoutToken(realm: Realm, application: Upstream): Promise<string> {
  const user = await realm.addUser()
  await grantByPassword(realm, user, 'openid')
  await realm.ask('POST', `/users/${user.id}/logout`)
  const post = application.seen.find(({ method }) => method === 'POST')
  return String(new URLSearchParams(post?.body).get('logout_token'))
}

/** An action token is in the link of a mail, such as the one that asks for a new password. */
async function actionToken(realm: Realm, user: User, resources: CleanupStack): Promise<string> {
  const lines: string[] = []
  const port = await freePort()
  const server = mailServer(lines).listen(port, '127.0.0.1')
  resources.defer('mail server', () => server.close())
  await once(server, 'listening')
  await realm.ask('PUT', '', {
    smtpServer: { host: '127.0.0.1', port: `${port}`, from: 'keycloak@example.com' },
  })
  await realm.ask('PUT', `/users/${user.id}/execute-actions-email?client_id=gateway`, ['UPDATE_PASSWORD'])
  return String(/action-token\?key=([\w.-]+)/.exec(lines.join('\n'))?.[1])
}

/** Accepts each command of SMTP (RFC 5321), and adds the lines of mails to `lines`. */
function mailServer(lines: string[]) {
  return createServer((socket) => {
    let isInMail = false
    socket.write('220 ready\r\n')
    createInterface(socket)
      .on('error', () => socket.destroy())
      .on('line', (line) => {
        if (isInMail && line !== '.') return void lines.push(line)
        isInMail = line === 'DATA'
        socket.write(isInMail ? '354 go on\r\n' : '250 ok\r\n')
      })
  })
}

function grantByPassword(realm: Realm, { username, password }: User, scope: string) {
  return realm.grant('gateway', { grant_type: 'password', username, password, scope })
}
