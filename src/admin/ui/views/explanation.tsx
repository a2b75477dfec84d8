// The way of a request through route, plugins and target, and the routes that came close.

import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { describeDisabledPlugins } from '../../../reports/disabled-plugins.ts'
import type {
  CloseMatch,
  ExplainedPlugin,
  Reference,
  RequestExplanation,
} from '../../../reports/request-explanation.ts'
import { adviceFor, causeOf } from '../../../reports/request-failure.ts'
import { hasManyErrors } from '../../../reports/traffic-terms.ts'
import { describeTargetZones } from '../../../reports/zone-messages.ts'
import { consumers } from '../kinds.ts'
import { ForWriters } from '../parts/for-writers.tsx'
import { Reading, Section, Time } from '../parts/reading.tsx'
import { href, place } from '../state/page-location.ts'
import { canWrite } from '../state/rights.ts'
import { ago, capitalized, counted, listed, percent } from '../words/numbers.ts'
import { endAsReal, type RealRequest, tookSameWay } from './real-request.ts'
import { RequestFacts } from './request-facts.tsx'
import { FailureNote, type RouteFailures, useRouteFailures } from './route-failures.tsx'

interface Told {
  readonly told: RequestExplanation
}

interface ToldWithFailures extends Told {
  readonly failures: RouteFailures | undefined
}

interface ExplanationProps extends Told {
  readonly method: string
  /** Set if the request was really made. */
  readonly real: RealRequest | undefined
}

export function Explanation({ told, method, real }: ExplanationProps) {
  const ended = real && tookSameWay(told, real) ? real : undefined
  const shown = ended ? endAsReal(told, ended) : told
  const failures = useRouteFailures(!real && told.outcome === 'served' ? told.route?.id : undefined)
  const isStillUnmatched = real?.status === 404 && !real.route && told.outcome === 'unmatched'
  return (
    <>
      {real && !isStillUnmatched ? (
        <RealReading real={real}>
          {!ended && `If sent now, without its headers and query string: ${sentenceOf(told)}. `}
          {ended && shown.message && `The client received “${shown.message}”. `}
          {describeDisabledPlugins(told).map((text) => `${text} `)}
          {ended && <Advice told={shown} />}
        </RealReading>
      ) : (
        <SimulatedReading told={told} failures={failures} />
      )}
      {real && <RequestFacts />}
      {(told.route ?? told.api) && (
        <section aria-label="What happens to the request, in order">
          <Flow
            told={shown}
            method={method}
            cause={ended?.reason ? causeOf(ended) : undefined}
            failures={failures}
          />
        </section>
      )}
      {(told.route || told.close.length > 0) && <Comparison told={told} />}
    </>
  )
}

interface RealReadingProps {
  readonly real: RealRequest
  readonly children?: ComponentChildren
}

export function RealReading({ real, children }: RealReadingProps) {
  const cause = causeOf(real)
  // Names keep their spelling.
  const sentence = /^(the|no|a) /.test(cause) ? capitalized(cause) : cause
  return (
    <Reading title="Explain" sentence={<span class="fail">{sentence}</span>}>
      {adviceFor(real)}{' '}
      {real.at !== undefined && (
        <>
          The request arrived at <Time at={real.at} />, <b>{ago(real.at)}</b>.{' '}
        </>
      )}
      {children}
    </Reading>
  )
}

function SimulatedReading({ told, failures }: ToldWithFailures) {
  const { status, message, route, api, url } = told
  const refusal = told.plugins.find(({ outcome }) => outcome === 'refuses')
  const sentence =
    failures && hasManyErrors(failures) ? (
      <>
        {receiverOf(told)} should receive it. <br />
        <span class="fail">{percent(failures.errors, failures.requests)} of recent requests failed.</span>
      </>
    ) : (
      <span class={(status ?? 0) >= 400 ? 'fail' : undefined}>{sentenceOf(told)}</span>
    )
  return (
    <Reading title="Explain" sentence={sentence}>
      {route && (
        <>
          The route <a href={href(`/routes/${route.id}`)}>{nameIn(route)}</a> matches.{' '}
        </>
      )}
      {api && `The Kong 0.8 API ${nameIn(api)} matches. `}
      {status === null ? (
        <>
          The request is forwarded to <b>{url ?? told.target}</b>.{' '}
        </>
      ) : (
        `The client would receive “${message}”. `
      )}
      {refusal?.reason && `${capitalized(refusal.reason)}. `}
      {describeDisabledPlugins(told).map((text) => `${text} `)}
      <Advice told={told} />
      {failures && <FailureNote failures={failures} />}
    </Reading>
  )
}

function sentenceOf(told: RequestExplanation): string {
  const { outcome, status, plugins } = told
  const isSure = plugins.every((plugin) => plugin.outcome !== 'unknown')
  const who = stopperOf(told)?.name ?? 'Troop'
  if (told.crowded_by) return `Troop sheds it because of the ${told.crowded_by}: ${status}`
  const sentence = {
    served: `${receiverOf(told)} ${isSure ? '' : 'probably '}receives the request`,
    answered: `${who} responds with ${status}`,
    unmatched: `No route matches: ${status}`,
  }[outcome]
  return sentence ?? `${who} rejects it with ${status}`
}

function receiverOf({ service, target, url }: RequestExplanation): string | null {
  return service && url ? nameIn(service) : target
}

function nameIn({ id, name }: Reference): string {
  return name ?? id.slice(0, 8)
}

function stopperOf({ plugins }: RequestExplanation): ExplainedPlugin | undefined {
  return plugins.find(({ outcome }) => outcome === 'refuses' || outcome === 'answers')
}

function Advice({ told }: Told) {
  const { url = '' } = place.value.query
  const stopper = stopperOf(told)
  const [group] = (stopper?.name === 'acl' ? (stopper.config.allow ?? []) : []) as string[]
  const { hostname, pathname } = URL.canParse(url) ? new URL(url) : { hostname: '', pathname: '/' }
  return (
    <ForWriters kind={consumers}>
      {group && told.consumer && (
        <a href={href(`/consumers/${told.consumer.id}/acls/new`, { group })}>
          Add {nameIn(told.consumer)} to {group}
        </a>
      )}
      {told.outcome === 'unmatched' && canWrite.value && (
        <a href={href('/routes/new', { hosts: hostname, paths: pathname })}>Add a route for this request</a>
      )}
    </ForWriters>
  )
}

const pluginTexts: Readonly<Record<string, string>> = {
  passes: 'allows the request',
  unknown: 'can only decide on a real request',
  skipped: 'would run next',
}

interface FlowProps extends ToldWithFailures {
  readonly method: string
  /** Why the real request has failed. */
  readonly cause: string | undefined
}

function Flow({ told, method, cause, failures }: FlowProps) {
  const { route, api, service, plugins, target, targets, status, message, url } = told
  const stopper = stopperOf(told)
  const stopsAt = stopper ? plugins.indexOf(stopper) : plugins.length
  const out = targets.filter(({ isHealthy }) => !isHealthy).map(({ address }) => address)
  const standbys = targets.filter(({ isStandby }) => isStandby).map(({ address }) => address)
  const notes = [
    ...(out.length > 0 ? [`unhealthy: ${listed(out)}`] : []),
    ...(standbys.length > 0 ? [`standby: ${listed(standbys)}`] : []),
    ...describeTargetZones(targets, listed),
  ]
  const response = cause ?? (message === null ? `refused it with ${status}` : `${status} “${message}”`)
  const usualFailure = failures && failures.errors > failures.requests / 2 ? failures.last : undefined
  const link = (path: string, { id, name }: Reference) =>
    route ? <a href={href(`/${path}/${id}`)}>{nameIn({ id, name })}</a> : name
  const step = (state: string | undefined, name: ComponentChildren, text: string) => (
    <li class={state}>
      <b>{name}</b>
      {text}
    </li>
  )
  return (
    <ol class="flow">
      {step(undefined, link('routes', (route ?? api) as Reference), 'matches')}
      {plugins.map((plugin, i) => {
        const reason = plugin.reason?.replace(', given by --consumer', '')
        const state =
          i === stopsAt
            ? plugin.outcome === 'refuses'
              ? 'stop'
              : undefined
            : i > stopsAt
              ? 'off'
              : undefined
        const text =
          i === stopsAt
            ? response
            : i > stopsAt
              ? 'would run next'
              : (reason ?? pluginTexts[plugin.outcome] ?? '')
        const group =
          plugin.consumer_group === undefined ? '' : `; configured for the group ${plugin.consumer_group}`
        return step(state, link('plugins', plugin), text + group)
      })}
      {status === null
        ? step(
            usualFailure && 'stop',
            target,
            usualFailure
              ? `recently, ${causeOf(usualFailure)}`
              : [`receives ${method} ${url?.replace(/^\w+:\/\/[^/]*/, '') ?? 'requests'}`, ...notes].join(
                  '; ',
                ),
          )
        : step(
            stopper ? 'off' : 'stop',
            service ? link('services', service) : 'no service',
            stopper ? 'would receive it' : response,
          )}
    </ol>
  )
}

/** The conditions in the order of the columns, with the values of `lacks` that belong to each. */
const conditions: Readonly<Record<string, readonly string[]>> = {
  host: ['hosts', 'snis'],
  path: ['paths'],
  method: ['methods'],
  headers: ['headers'],
  priority: [],
}

/** So many of the closest routes stand below the one that matches. */
const closeMax = 6

function Comparison({ told: { route, reason, close } }: Told) {
  const [showsAll, setShowsAll] = useState(false)
  const columns = Object.values(conditions)
  const reachOf = ({ lacks }: CloseMatch) =>
    (columns.findIndex((names) => names.includes(lacks)) + columns.length) % columns.length
  const passed = (count: number) =>
    columns.slice(0, count).map((names) => (
      <td key={names.join()} class="on">
        <span class="hidden">yes</span>
      </td>
    ))
  const note = [
    reason,
    `${close.length === 0 ? 'no other routes' : counted(close.length, 'route')} came close`,
  ]
    .filter((part) => part)
    .join('; ')
  return (
    <Section title={route ? `Why ${nameIn(route)} matches` : 'Why no route matches'} note={note}>
      <table class="lines steps">
        <thead>
          <tr>
            <th scope="col">
              <span class="hidden">Route</span>
            </th>
            {Object.keys(conditions).map((name) => (
              <th key={name} scope="col">
                <b>{capitalized(name)}</b>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {route && (
            <tr class="taken">
              <th scope="row">
                <b>{nameIn(route)}</b>
              </th>
              {passed(columns.length)}
            </tr>
          )}
          {close
            .toSorted((one, other) => reachOf(other) - reachOf(one))
            .slice(0, showsAll ? undefined : closeMax)
            .map((match) => (
              <tr key={(match.route ?? match.api)?.id}>
                <th scope="row">
                  <b>
                    {match.route ? (
                      <a href={href(`/routes/${match.route.id}`)}>{nameIn(match.route)}</a>
                    ) : (
                      match.api?.name
                    )}
                  </b>
                </th>
                {passed(reachOf(match))}
                <td class="off" colSpan={columns.length - reachOf(match)}>
                  {match.reason}
                </td>
              </tr>
            ))}
        </tbody>
      </table>
      {!showsAll && close.length > closeMax && (
        <button type="button" class="plain" onClick={() => setShowsAll(true)}>
          Show all {close.length}
        </button>
      )}
    </Section>
  )
}
