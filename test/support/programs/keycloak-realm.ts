// Configures the manual's Keycloak realm `company`, as an admin would in Keycloak's console.
import type { Json, JsonObject } from '../../../src/base/json.ts'
import { grant, type Keycloak, type Tokens } from './keycloak.ts'

export const clientSecret = 'the-secret-from-keycloak'

export interface User {
  readonly id: string
  readonly username: string
  readonly password: string
  readonly email: string
}

export interface RealmEvent {
  readonly type: string
  readonly details: Readonly<Record<string, string>>
}

export class Realm {
  readonly issuer: string
  readonly #keycloak: Keycloak
  #users = 0

  private constructor(keycloak: Keycloak) {
    this.issuer = `${keycloak.url}/realms/company`
    this.#keycloak = keycloak
  }

  /** The realm has the role `staff`, records events, and accepts each refresh token once. */
  static async make(keycloak: Keycloak): Promise<Realm> {
    await keycloak.ask('POST', '', {
      realm: 'company',
      enabled: true,
      roles: { realm: [{ name: 'staff' }] },
      revokeRefreshToken: true,
      // The tokens of a suite must outlast it on a busy machine.
      accessTokenLifespan: 1800,
      eventsEnabled: true,
      enabledEventTypes: ['LOGIN', 'CODE_TO_TOKEN', 'REFRESH_TOKEN'].flatMap((type) => [
        type,
        `${type}_ERROR`,
      ]),
    })
    return new Realm(keycloak)
  }

  ask(method: string, path: string, body?: Json) {
    return this.#keycloak.ask(method, `/company${path}`, body)
  }

  /** Creates or replaces a client with "Client authentication" and the other defaults of the console. */
  async putClient(clientId: string, settings: JsonObject): Promise<void> {
    const [old] = await this.ask('GET', `/clients?clientId=${clientId}`)
    if (old) await this.ask('DELETE', `/clients/${old.id}`)
    await this.ask('POST', '/clients', {
      clientId,
      secret: clientSecret,
      publicClient: false,
      standardFlowEnabled: true,
      directAccessGrantsEnabled: false,
      frontchannelLogout: true,
      ...settings,
    })
  }

  /** Creates a user with a new name, and without a role. */
  async addUser(domain = 'example.com'): Promise<User> {
    const username = `user-${++this.#users}`
    const password = `password-of-${username}`
    const email = `${username}@${domain}`
    const id = await this.ask('POST', '/users', {
      username,
      email,
      emailVerified: true,
      enabled: true,
      // Keycloak prompts for missing names at the first sign-in.
      firstName: 'Ann',
      lastName: 'Example',
      credentials: [{ type: 'password', value: password }],
    })
    return { id, username, password, email }
  }

  async addStaff(): Promise<User> {
    const user = await this.addUser()
    await this.setStaff(user, true)
    return user
  }

  async setStaff({ id }: User, isStaff: boolean): Promise<void> {
    const role = await this.ask('GET', '/roles/staff')
    await this.ask(isStaff ? 'POST' : 'DELETE', `/users/${id}/role-mappings/realm`, [role])
  }

  /** Returns the user's events of one type, the oldest first. */
  eventsOf({ id }: User, type: string): Promise<RealmEvent[]> {
    return this.ask('GET', `/events?user=${id}&type=${type}&direction=asc&max=1000`)
  }

  grant(client_id: string, parameters: Record<string, string>): Promise<Tokens> {
    return grant(this.issuer, { client_id, client_secret: clientSecret, ...parameters })
  }

  /** Returns the URL of an endpoint of OpenID Connect, such as `auth` or `userinfo`. */
  endpoint(name: string): string {
    return `${this.issuer}/protocol/openid-connect/${name}`
  }
}

/** Returns an "Audience" mapper, which adds a name to the `aud` of a client's access tokens. */
export function audienceMapper(audience: string): JsonObject {
  return {
    name: audience,
    protocol: 'openid-connect',
    protocolMapper: 'oidc-audience-mapper',
    config: {
      'included.custom.audience': audience,
      'access.token.claim': 'true',
      'introspection.token.claim': 'true',
    },
  }
}
