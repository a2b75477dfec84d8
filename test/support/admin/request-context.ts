// Admin API requests without a network, so that a test can choose the addresses and the order of events.
import { type IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { PassThrough } from 'node:stream'
import Koa, { type Context } from 'koa'
import type { TokenOptions } from '../../../src/admin/server/known-tokens.ts'
import type { LogWatcher } from '../../../src/admin/server/log-view.ts'
import type { UserSource } from '../../../src/admin/server/user-request.ts'
import type { Row } from '../../../src/base/json.ts'
import type { LoggedChange } from '../../../src/event-log/event-pages.ts'
import { hashToken, type UserRow } from '../../../src/model/entities/users.ts'
import { usersTable } from '../../../src/model/stored.ts'

export const noTokens: TokenOptions = { tokens: [], readTokens: [], requiresToken: false, users: undefined }

const app = new Koa()

export function fakeSocket(remoteAddress = '127.0.0.1', localAddress = '127.0.0.1'): Socket {
  return Object.assign(new PassThrough(), { remoteAddress, localAddress }) as unknown as Socket
}

/** @param line  for example `GET /services` */
export function contextOf(line: string, headers: IncomingHttpHeaders = {}, socket = fakeSocket()): Context {
  const [method, url] = line.split(' ')
  const request = Object.assign(new IncomingMessage(socket), { method, url, headers, complete: true })
  return app.createContext(request, new ServerResponse(request)) as Context
}

export function userWith(token: string, fields: Partial<UserRow> = {}): UserRow {
  const unset = { comment: null, issuer: null, subject: null, expires_at: null, created_at: 0, updated_at: 0 }
  const user = { id: '1', name: 'mira', token_hash: hashToken(token), enabled: true, roles: ['admin'] }
  return { ...unset, ...user, ...fields } as UserRow
}

/** Holds at most one user. A lookup returns the row as it was when the lookup began. */
export class OneUser implements UserSource {
  readonly watchers = new Set<LogWatcher>()
  row: UserRow | null

  constructor(row: UserRow | null) {
    this.row = row
  }

  async find(tokenHash: string): Promise<UserRow | null> {
    return this.row?.token_hash === tokenHash ? this.row : null
  }

  watch(watcher: LogWatcher) {
    this.watchers.add(watcher)
    return { end: () => this.watchers.delete(watcher) }
  }

  /** @param fields  null deletes the user */
  change(fields: Partial<UserRow> | null): void {
    const old = this.row
    this.row = fields && ({ ...old, ...fields } as UserRow)
    this.announce(usersTable.name, old, this.row)
  }

  announce(entity: string, old: Row | null, row: Row | null): void {
    for (const watcher of this.watchers) watcher.apply([{ entity, old, new: row } as LoggedChange])
  }

  /** Changes the user in an event that the node skips. */
  skipTo(row: UserRow | null): void {
    this.row = row
    for (const watcher of this.watchers) watcher.onGap()
  }
}
