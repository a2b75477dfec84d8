// The requests that the nodes have refused last. Each leads to its explanation.
import type { RefusalList, RefusedRequest } from '../../base/cluster-activity.ts'
import { read } from '../state/admin-client.ts'
import { live, useHeld, useLoad } from '../state/loading.ts'
import { href } from '../state/place.ts'
import { nodeName } from '../words/node-name.ts'
import { listed } from '../words/numbers.ts'
import { Failure, Section, Time } from './reading.tsx'

const rowsMax = 100

export function explainLink({ method, scheme, host, path, status, plugin }: RefusedRequest): string {
  return href('/explain', { method, url: `${scheme}://${host}${path}`, got: status, by: plugin })
}

/** @param route  its id; undefined for all requests */
export function Refusals({ route }: { readonly route?: string }) {
  const { data, error } = useLoad(() => read<RefusalList>('/cluster/refusals'), [], live)
  const all = (data?.data ?? []).filter((refusal) => route === undefined || refusal.route?.id === route)
  const { shown, events } = useHeld(all.slice(0, route ? 10 : rowsMax), data === undefined)
  const unanswered = listed(data?.unanswered.map(nodeName) ?? [])
  return (
    <Section
      title="Refused recently"
      note={`of the last 100 on each node${unanswered && `, without ${unanswered}`}`}
    >
      <Failure error={error} />
      {data && shown.length === 0 && <p class="soft">None.</p>}
      {shown.length > 0 && (
        <table class="list fixed refusals" {...events}>
          <thead>
            <tr>
              <th scope="col" class="c-time">
                Time
              </th>
              <th scope="col">Request</th>
              <th scope="col" class="c-status">
                Status
              </th>
              {['By', 'Route', 'Node'].map((title) => (
                <th key={title} scope="col" class="wide c-node">
                  {title}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {shown.map((refusal, i) => (
              <tr key={refusal.id ?? i}>
                <td class="soft">
                  <Time at={refusal.at} />
                </td>
                <th scope="row">
                  <a data-row href={explainLink(refusal)}>
                    {refusal.method} {refusal.host}
                    {refusal.path}
                  </a>
                </th>
                <td>{refusal.status}</td>
                <td class="wide">{refusal.plugin ?? 'Troop'}</td>
                <td class="wide">
                  {refusal.route ? (refusal.route.name ?? refusal.route.id) : <span class="soft">none</span>}
                </td>
                <td class="wide soft">{nodeName(refusal.node)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </Section>
  )
}
