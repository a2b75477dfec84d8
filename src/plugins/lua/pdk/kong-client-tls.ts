// `kong.client.tls`, without the functions of the handshake. The phases are those of kong/pdk/client/tls.lua.
import { presentedOn } from '../../../base/net/x509/presented.ts'
import { LuaFault } from '../runtime/errors.ts'
import { type LuaLibrary, results } from '../runtime/library.ts'
import { during, type PdkContext, withBody } from './context.ts'
import { setSerializeValue } from './kong-log.ts'

export const kongClientTls: LuaLibrary<PdkContext> = {
  name: 'kong.client.tls',
  kind: 'global',
  functions: {
    get_full_client_certificate_chain: during([...withBody, 'log'], ({ request: { incoming } }) => {
      if (!incoming.encrypted)
        return results(undefined, 'connection is not TLS or TLS support for Nginx not enabled')
      return presentedOn(incoming.connection ?? incoming).join('') || undefined
    }),
    set_client_verify: during(withBody, (state, result) => {
      if (typeof result !== 'string' || !/^(?:SUCCESS$|NONE$|FAILED:)/.test(result))
        throw new LuaFault(
          `unknown client verify value: ${result} accepted values are: "SUCCESS", "NONE" or "FAILED:<reason>"`,
        )
      if (state.request.incoming.encrypted) setSerializeValue(state, 'request.tls.client_verify', result)
    }),
  },
}
