// A table with one row per request. The nodes have already escaped control characters in method, host and
// path.
import { causeOf, violationOf } from '../../../reports/request-failure.ts'
import { clientClosedRequest, type LoggedRequest } from '../../../reports/request-record.ts'
import { nodeName } from '../words/node-name.ts'
import { counted, duration } from '../words/numbers.ts'
import { Code } from './buttons.tsx'
import { TableHead } from './table-head.tsx'
import { Time } from './view-heading.tsx'

export interface RequestLine {
  readonly key: string | number
  readonly at: number
  readonly request: LoggedRequest
  /** The link leads to the explanation of the request. */
  readonly link?: string
}

const heads = {
  Time: 'c-time',
  Status: 'c-status',
  'Request and ID': '',
  'Client and consumer': 'c-party',
  Target: 'c-party',
  Reason: 'c-route',
  Node: 'c-party',
  Duration: 'n c-time',
}

export function RequestTable({ lines }: { readonly lines: readonly RequestLine[] }) {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it
    <div class="requests" tabIndex={0}>
      <table class="list">
        <TableHead heads={heads} />
        <tbody>
          {lines.map((line) => (
            <RequestRow key={line.key} line={line} />
          ))}
        </tbody>
      </table>
    </div>
  )
}

function RequestRow({ line: { at, request, link } }: { readonly line: RequestLine }) {
  const { method, host, uri, request_id: id, user, attempts = 0, position, duration_ms: ms } = request
  const status = request.outcome ?? request.status
  const text = `${method} ${host}${uri}`
  return (
    <tr>
      <td class="soft">
        <Time at={at} />
      </td>
      <td>{status >= 500 ? <span class="fail">× {status}</span> : status}</td>
      <th scope="row">
        {link ? <a href={link}>{text}</a> : text}
        {id && <Code text={id} />}
      </th>
      <td data-word="from">
        {request.client_ip}
        {user && <small data-word="as">{user}</small>}
      </td>
      <td data-word="to">
        {request.target}
        {attempts > 0 && <small>{counted(attempts, 'attempt')}</small>}
      </td>
      <td class="why">
        {describeReason(request)}
        {request.violation && <small class="violation">{violationOf(request)}</small>}
      </td>
      <td data-word="on">
        {nodeName(request.node ?? '')}
        {position !== undefined && <small>at change {position}</small>}
      </td>
      <td class="n">{ms !== undefined && duration(ms)}</td>
    </tr>
  )
}

/** Returns undefined for a request that was served. Target and status have their own columns. */
function describeReason(request: LoggedRequest): string | undefined {
  const { outcome: status = request.status, plugin = null, reason = null, crowded_by } = request
  if (status === clientClosedRequest && plugin === null) return 'the client closed the connection'
  const isServed = status < 400 || (status < 500 && request.target !== undefined)
  if (isServed && plugin === null && reason === null) return undefined
  return causeOf({ status, plugin, reason, address: null, ...(crowded_by && { crowded_by }) }).replace(
    /: \d+$/,
    '',
  )
}
