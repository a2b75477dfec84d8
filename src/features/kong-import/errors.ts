// Errors of the import from Kong. After each of them, nothing is imported.
import { TroopError } from '../../base/errors.ts'

/** The database has no Kong 3 tables, or has them in several schemas. */
export class KongNotFound extends TroopError {
  constructor(message: string, hint: string) {
    super('kong-not-found', message, { hint })
  }
}

export class KongUnreadable extends TroopError {
  constructor(cause: unknown) {
    super('kong-unreadable', "Kong's tables cannot be read", {
      cause,
      hint:
        "check the address and credentials of Kong's database; the user needs the SELECT privilege on " +
        'its tables',
    })
  }
}

export class ImportRefused extends TroopError {
  constructor(message: string, hint: string) {
    super('kong-import-refused', message, { hint })
  }
}

export class GatewayNotEmpty extends TroopError {
  constructor(table: string) {
    super('gateway-not-empty', `nothing was imported, because the gateway already has entities in ${table}`, {
      hint: "to replace all of its entities with Kong's, add --replace",
    })
  }
}
