// The stored tables that tests use as samples.
import { gatewayTables, tableOf } from '../../../src/model/stored.ts'
import { lookupBy } from '../../../src/model/tables/define.ts'
import { keyauthCredentials } from '../../../src/plugins/shipped/key-auth/keyauth-credentials.ts'

export const { services: service, routes: route, plugins: plugin, consumers: consumer } = gatewayTables
export const credential = tableOf(keyauthCredentials)

export const byId = lookupBy(consumer, 'id')
export const byKey = lookupBy(credential, 'key')
