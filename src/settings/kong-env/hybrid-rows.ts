// Kong's variables for control planes and data planes. With the role `traditional`, none of them is read.
import { splitList } from '../../base/list.ts'
import { formatAddress, parseAddress } from '../../base/net/address.ts'
import type { LinkFile } from '../key-pairs.ts'
import {
  each,
  flag,
  guard,
  isOn,
  type Outcome,
  type Row,
  setting,
  switchedOff,
  translated,
  unlessOff,
  unneeded,
  wordsOf,
} from './row.ts'
import { pem } from './tls-rows.ts'

const linkRows: Record<string, Row> = {
  CLUSTER_LISTEN: translated(
    ['cluster.data_plane_listen'],
    'Of several addresses, `[::]` is used, which takes IPv4 too, or else the first.',
    listenAddress,
  ),
  CLUSTER_CONTROL_PLANE: setting('cluster_control_plane', 'It must be a control plane of Troop.'),
  CLUSTER_MTLS: setting('cluster_mtls'),
  CLUSTER_CERT: linkFile('cluster_cert'),
  CLUSTER_CERT_KEY: linkFile('cluster_cert_key'),
  CLUSTER_CA_CERT: linkFile('cluster_ca_cert'),
  CLUSTER_SERVER_NAME: setting('cluster_server_name'),
  CLUSTER_ALLOWED_COMMON_NAMES: setting('cluster_allowed_common_names'),
  CLUSTER_USE_PROXY: flag('cluster_use_proxy'),
  PROXY_SERVER: translated(['outgoing_proxy'], 'It needs `KONG_CLUSTER_USE_PROXY=on`.', (text, { textOf }) =>
    isOn(textOf('CLUSTER_USE_PROXY'))
      ? { texts: { outgoing_proxy: text }, warning: 'also applies to the requests of plugins' }
      : { unused: 'KONG_CLUSTER_USE_PROXY is off' },
  ),
  CLUSTER_OCSP: guard(
    'Troop does not ask OCSP responders about links',
    'use pki_check_cn to shut a data plane out, and remove the variable',
    switchedOff,
  ),
}

export const hybridRows: Record<string, Row> = {
  ROLE: translated(
    ['role', 'cluster.start_without_postgres'],
    'As in Kong, a data plane starts from its local copy at any time (`always`).',
    (text) => ({
      texts: { role: text, 'cluster.start_without_postgres': text === 'data_plane' ? 'always' : undefined },
    }),
  ),
  ...Object.fromEntries(Object.entries(linkRows).map(([name, row]) => [name, inHybridMode(row)])),
  CLUSTER_DATA_PLANE_PURGE_DELAY: unneeded('a silent data plane is listed for its cluster.ttl_on_failure'),
  ...each(
    `CLUSTER_MAX_PAYLOAD CLUSTER_DP_LABELS CLUSTER_RPC CLUSTER_INCREMENTAL_SYNC CLUSTER_CJSON
     PROXY_SERVER_SSL_VERIFY`,
    unlessOff(unneeded('Troop has its own protocol between control planes and data planes')),
  ),
}

function inHybridMode(row: Row): Row {
  const unread = unlessOff(unneeded('it concerns control planes and data planes'))
  return { ...row, translate: (text, context) => (context.isHybrid ? row : unread).translate(text, context) }
}

function linkFile(name: LinkFile): Row {
  return pem(name, `${name}_text`)
}

function listenAddress(text: string): Outcome {
  if (text === 'off') return {}
  const entries = splitList(text).map((entry) => wordsOf(entry))
  if (entries.some((words) => words.includes('proxy_protocol')))
    return { refusal: { reason: 'has proxy_protocol, which this port lacks', remedy: 'remove that word' } }
  const addresses = entries.flatMap(([address = '']) => parseAddress(address) ?? [])
  const chosen = addresses.find(({ host }) => host === '::') ?? addresses[0]
  const isCovered = addresses.every(
    (one) => one === chosen || (chosen?.host === '::' && one.port === chosen.port),
  )
  return {
    texts: { 'cluster.data_plane_listen': chosen ? formatAddress(chosen) : text },
    ...(!isCovered && { warning: 'has several addresses, of which Troop uses one' }),
  }
}
