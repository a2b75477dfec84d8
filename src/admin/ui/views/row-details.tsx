// The sections around an entity's form, such as traffic and credentials.

import type { Row } from '../../../base/json.ts'
import type {
  RouteTraffic as RouteFigures,
  Traffic,
  TrafficFigures,
} from '../../../reports/cluster-activity.ts'
import { hasManyErrors, type Variants } from '../../../reports/traffic-terms.ts'
import { consumerGroups, consumers, credentials, members, pathOf, routes } from '../kinds.ts'
import { Code } from '../parts/buttons.tsx'
import { Charts } from '../parts/charts.tsx'
import { ForWriters } from '../parts/for-writers.tsx'
import { OwnedRow } from '../parts/owned-row.tsx'
import { Shortened } from '../parts/shortened.tsx'
import { TableHead } from '../parts/table-head.tsx'
import { Failure, Section } from '../parts/view-heading.tsx'
import { read } from '../state/admin-client.ts'
import { proxyAddress, revision } from '../state/cluster.ts'
import { keepPolling, useLoad } from '../state/loading.ts'
import { nameOf } from '../state/names.ts'
import { href } from '../state/page-location.ts'
import { readCredentials } from '../state/related-rows.ts'
import { shellQuote } from '../words/curl.ts'
import { counted, formatAmount, formatInteger, percent, withArticle } from '../words/numbers.ts'

/** A longer table would push the sections below it out of reach. */
const trafficRowsMax = 10

export function RowId({ row }: { readonly row: Row }) {
  return (
    <div class="row-id">
      ID <Code text={String(row.id)} />
    </div>
  )
}

export function RouteTraffic({ route }: { readonly route: string }) {
  const { data } = useLoad(() => read<Traffic>('/cluster/traffic', { route }), [], keepPolling)
  const sum = (of: 'requests' | 'errors' | 'client_errors') =>
    data?.minutes.reduce((sum, minute) => sum + minute[of], 0) ?? 0
  const note = `${counted(sum('requests'), 'request')}: ${formatInteger(sum('client_errors'))} returned 4xx, ${formatInteger(sum('errors'))} returned 5xx`
  return (
    <>
      {data?.variants && <VariantTraffic variants={data.variants} />}
      <Section title="Traffic, last hour" note={data && note}>
        <Charts traffic={data} />
      </Section>
    </>
  )
}

function VariantTraffic({ variants }: { readonly variants: Variants<TrafficFigures> }) {
  const all = variants.canary.requests + variants.original.requests
  return (
    <Section title="Variants, last 5 minutes">
      <table>
        <TableHead heads={{ Variant: '', Requests: 'n', Share: 'n', '4xx': 'n', '5xx': 'n' }} />
        <tbody>
          {Object.entries(variants).map(([name, figures]) => (
            <tr key={name}>
              <td>{name}</td>
              <td class="n">{formatInteger(figures.requests)}</td>
              <td class="n">{percent(figures.requests, all)}</td>
              <td class="n">{percent(figures.client_errors, figures.requests)}</td>
              <td class={hasManyErrors(figures) ? 'n fail' : 'n'}>
                {percent(figures.errors, figures.requests)}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </Section>
  )
}

/**
 * Nodes keep their samples by route, so the charts are in the view of each route.
 * @param traffic  the figures for the service's routes that had requests, those with errors first
 */
export function ServiceTraffic({ traffic }: { readonly traffic: readonly RouteFigures[] }) {
  const shown = traffic.slice(0, trafficRowsMax)
  const note = shown.length < traffic.length && `${shown.length} of ${counted(traffic.length, 'route')}`
  return (
    <Section title="Traffic, last 5 minutes" note={traffic.length === 0 ? 'no requests' : note}>
      <table class="fixed" hidden={traffic.length === 0}>
        <TableHead
          heads={{
            Route: '',
            Requests: 'n c-time',
            '4xx': 'n wide c-time',
            '5xx': 'n c-time',
            'p99 latency': 'n wide c-rate',
          }}
        />
        <tbody>
          {shown.map((route) => (
            <tr key={route.id}>
              <td>
                <a href={href(pathOf(routes, route))}>
                  <Shortened text={nameOf(routes, route.id) || '…'} />
                </a>
              </td>
              <td class="n">{formatInteger(route.requests)}</td>
              <td class="n wide">{percent(route.client_errors, route.requests)}</td>
              <td class={hasManyErrors(route) ? 'n fail' : 'n'}>{percent(route.errors, route.requests)}</td>
              <td class="n wide">{formatAmount(route.p99_ms ?? 0)} ms</td>
            </tr>
          ))}
        </tbody>
      </table>
    </Section>
  )
}

/** @param text  the API key that was just saved */
export function KeyToTry({ text }: { readonly text: string }) {
  const proxy = `http://${proxyAddress.value}/`
  return (
    <Section title="API key" note="To try it, add the path of a route that uses key-auth to this command.">
      <Code text={text} />
      <Code text={`curl -i -H ${shellQuote(`apikey: ${text}`)} ${proxy}`} />
    </Section>
  )
}

export function Credentials({ consumer }: { readonly consumer: Row }) {
  const path = pathOf(consumers, consumer)
  const { data, error } = useLoad(() => readCredentials(consumer), [revision.value, credentials.value])
  const { rows = [], total = 0 } = data ?? {}
  return (
    <Section
      title="Credentials and groups"
      note={total > rows.length && `the newest ${formatInteger(rows.length)} of ${formatInteger(total)}`}
    >
      <Failure error={error} />
      <ul class="found">
        {rows.map(({ kind, row }) => (
          <OwnedRow
            key={row.id}
            kind={kind}
            row={row}
            name={nameOf(consumerGroups, row.consumer_group) || kind.nameOf(row)}
          />
        ))}
      </ul>
      <ForWriters kind={consumers}>
        <p class="acts">
          {credentials.value.map((kind) => (
            <a key={kind.path} class="button" href={href(`${path}/${kind.path}/new`)}>
              {kind.entity === members.entity ? 'Add to a consumer group' : `Add ${withArticle(kind.noun)}`}
            </a>
          ))}
        </p>
      </ForWriters>
    </Section>
  )
}
