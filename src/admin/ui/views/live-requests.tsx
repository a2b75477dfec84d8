// The last requests of a route or a consumer, live.
import { nodeStateText } from '../../../reports/request-record.ts'
import { RequestTable } from '../parts/request-table.tsx'
import { Section, Time } from '../parts/view-heading.tsx'
import { caller } from '../state/caller.ts'
import { useFrozenWhileActive } from '../state/loading.ts'
import type { Query } from '../state/page-location.ts'
import { maxTailRequests, type Tail, useTail } from '../state/request-tail.ts'
import { canWrite } from '../state/rights.ts'
import { nodeName } from '../words/node-name.ts'
import { counted } from '../words/numbers.ts'

export function LiveRequests({ filter }: { readonly filter: Query }) {
  const { tail, isOn, start, stop } = useTail(filter)
  return (
    <Section title="Requests" note={`the last ${maxTailRequests} completed requests, from all nodes`}>
      {canWrite.value || tail ? (
        <p class="live">
          <button type="button" onClick={isOn ? stop : start}>
            {isOn ? 'Stop' : 'Watch'}
          </button>
          <span role="status">{tail && <Phase tail={tail} />}</span>
        </p>
      ) : (
        <p class="soft">
          Watching live requests requires {caller.value ? 'the admin role' : 'a token with write access'},
          because paths can contain secrets.
        </p>
      )}
      {tail && <Received tail={tail} />}
    </Section>
  )
}

function Phase({ tail: { phase, failure, received } }: { readonly tail: Tail }) {
  if (failure) return <b class="fail">× {failure}.</b>
  if (phase === 'starting') return 'Connecting to the nodes.'
  if (phase === 'ended') return 'Stopped.'
  return received === 0 ? 'Watching. No requests yet.' : 'Watching.'
}

/** Notices of gaps and missing nodes appear below the table, so that a new notice does not move its rows. */
function Received({ tail }: { readonly tail: Tail }) {
  const { shown, events, release } = useFrozenWhileActive(tail, tail.received === 0)
  const waiting = tail.received - shown.received
  const lines = shown.requests
    .map((request, i) => ({ key: shown.received - i, at: Date.parse(request.time), request }))
    .sort((one, other) => other.at - one.at)
  return (
    <>
      <p class="waiting">
        {waiting > 0 && (
          <button type="button" class="plain" onClick={release}>
            {counted(waiting, 'new request')}
          </button>
        )}
      </p>
      <div {...events}>{lines.length > 0 && <RequestTable lines={lines} />}</div>
      {tail.leftOut > 0 && (
        <p class="missing warn">! {counted(tail.leftOut, 'request')} arrived too quickly to be shown.</p>
      )}
      <div role="status">
        {Object.entries(tail.nodes).map(([node, { state, at }]) => (
          <p key={node} class={state === 'watched' ? 'missing soft' : 'missing warn'}>
            {state !== 'watched' && '! '}
            <Time at={at} />: {nodeName(node)} {nodeStateText[state]}.
          </p>
        ))}
      </div>
    </>
  )
}
