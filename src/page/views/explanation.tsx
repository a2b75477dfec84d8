// The way of a request through route, plugins and target, and the routes that came close.
import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import type {
  CloseMatch,
  ExplainedPlugin,
  Reference,
  RequestExplanation,
} from '../../base/request-explanation.ts'
import { Reading, Section } from '../parts/reading.tsx'
import { href, place } from '../state/place.ts'
import { capitalized, listed } from '../words/numbers.ts'

interface Told {
  readonly told: RequestExplanation
}

export function Explanation({ told, method }: Told & { readonly method: string }) {
  const { outcome, status, message, route, api, service, target } = told
  const stopper = stopperOf(told)
  const who = stopper?.name ?? 'Troop'
  const sentence = {
    served: `${service ? nameIn(service) : target} gets it`,
    answered: `${who} responds with ${status}`,
    unmatched: `No route takes it: ${status}`,
  }[outcome]
  return (
    <>
      <Reading
        title="Explain"
        sentence={
          <span class={(status ?? 0) >= 400 ? 'fail' : undefined}>
            {sentence ?? `${who} refuses it with ${status}`}
          </span>
        }
      >
        {route && (
          <>
            The route <a href={href(`/routes/${route.id}`)}>{nameIn(route)}</a> takes it.{' '}
          </>
        )}
        {api && `The API ${nameIn(api)} of Kong 0.8 takes it. `}
        {told.url ? (
          <>
            It goes to <b>{told.url}</b>.{' '}
          </>
        ) : (
          `The client reads “${message}”. `
        )}
        <Advice told={told} />
      </Reading>
      {(route ?? api) && (
        <section aria-label="What happens to the request, in order">
          <Flow told={told} method={method} />
        </section>
      )}
      {(route || told.close.length > 0) && <Comparison told={told} />}
    </>
  )
}

function nameIn({ id, name }: Reference): string {
  return name ?? id.slice(0, 8)
}

function stopperOf({ plugins }: RequestExplanation): ExplainedPlugin | undefined {
  return plugins.find(({ outcome }) => outcome === 'refuses' || outcome === 'answers')
}

function Advice({ told }: Told) {
  const { got, by, url = '' } = place.value.query
  const stopper = stopperOf(told)
  const [group] = (stopper?.name === 'acl' ? (stopper.config.allow ?? []) : []) as string[]
  const { hostname, pathname } = URL.canParse(url) ? new URL(url) : { hostname: '', pathname: '/' }
  return (
    <>
      {got &&
        `The real request got ${got} from ${by ?? 'Troop'}. Its headers and query were not kept, so the reason may differ. `}
      {group && told.consumer && (
        <a href={href(`/consumers/${told.consumer.id}/acls/new`, { group })}>
          Add {nameIn(told.consumer)} to {group}
        </a>
      )}
      {told.outcome === 'unmatched' && (
        <a href={href('/routes/new', { hosts: hostname, paths: pathname })}>Add a route for it</a>
      )}
    </>
  )
}

const pluginTexts: Readonly<Record<string, string>> = {
  passes: 'lets it pass',
  unknown: 'decides when the real request comes',
  skipped: 'would run next',
}

function Flow({ told, method }: Told & { readonly method: string }) {
  const { route, api, service, plugins, target, targets, status, message, url } = told
  const stopper = stopperOf(told)
  const stopsAt = stopper ? plugins.indexOf(stopper) : plugins.length
  const out = targets.filter(({ isHealthy }) => !isHealthy).map(({ address }) => address)
  const response = `${status} “${message}”`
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
      {step(undefined, link('routes', (route ?? api) as Reference), 'takes it')}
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
        return step(state, link('plugins', plugin), text)
      })}
      {url
        ? step(
            undefined,
            target,
            `gets ${method} ${url.replace(/^\w+:\/\/[^/]*/, '')}${out.length > 0 ? `; out: ${listed(out)}` : ''}`,
          )
        : step(
            stopper ? 'off' : 'stop',
            service ? link('services', service) : 'no service',
            stopper ? 'would get it' : response,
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
  const note = [reason, `${close.length === 0 ? 'no other' : close.length} came close`]
    .filter((part) => part)
    .join('; ')
  return (
    <Section title={route ? `Why ${nameIn(route)} takes it` : 'Why no route takes it'} note={note}>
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
