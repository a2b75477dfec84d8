// The first steps on an empty gateway: a service, a route to it, and a request.

import { useEffect, useRef, useState } from 'preact/hooks'
import type { Row } from '../../../base/json.ts'
import type { Traffic } from '../../../reports/cluster-activity.ts'
import { Code, useAction, WriteFailure } from '../parts/buttons.tsx'
import { Delivered, type Delivery, deliveryOf } from '../parts/delivery.tsx'
import { LoadingSkeleton, Section, ViewHeading } from '../parts/view-heading.tsx'
import { adminUrl, RequestFailed, type RowList, read, request, token } from '../state/admin-client.ts'
import {
  cluster,
  inSyncCount,
  isDatastoreUnreachable,
  nodes,
  proxyAddress,
  revision,
} from '../state/cluster.ts'
import { useLoad } from '../state/loading.ts'
import { href } from '../state/page-location.ts'
import { canWrite } from '../state/rights.ts'
import { useFormState } from '../state/typed-forms.ts'
import { shellQuote, withScheme } from '../words/curl.ts'
import { counted } from '../words/numbers.ts'
import { ClusterView } from './cluster.tsx'

const example = 'http://192.0.2.80:3000'

/**
 * Chooses between the getting-started view and the cluster view. It decides only once, so that the first
 * steps stay visible while the user follows them.
 */
export function HomeView() {
  const { data, error } = useLoad(() => read<RowList>('/services', { size: 1 }), [])
  const isEmpty = useRef<boolean | undefined>(undefined)
  if (cluster.value && (data ?? error ?? isDatastoreUnreachable.value))
    isEmpty.current ??= data?.data.length === 0 && inSyncCount.value === nodes.value.length
  if (isEmpty.current === undefined) return <LoadingSkeleton what="The cluster" />
  return isEmpty.current && canWrite.value ? <StartView /> : <ClusterView />
}

export function StartView() {
  const [delivery, setDelivery] = useState<Delivery>()
  // The first route may also have been added from a terminal.
  const route = useLoad(() => read<RowList>('/routes', { size: 1 }), [revision.value]).data?.data[0]
  return (
    <div class="start">
      {delivery && <Delivered delivery={delivery}>The service and its route were saved</Delivered>}
      {!delivery && route && (
        <ViewHeading headline="Your first route is ready">
          It was added elsewhere, such as in a terminal.
        </ViewHeading>
      )}
      <div hidden={Boolean(delivery ?? route)}>
        <FirstService onSaved={setDelivery} />
      </div>
      <FirstRequest route={route} />
    </div>
  )
}

function FirstService({ onSaved }: { readonly onSaved: (delivery: Delivery) => void }) {
  const [address, setAddress] = useFormState('start', '')
  const { isBusy, error, run } = useAction()
  const field = useRef<HTMLInputElement>(null)
  /** Kept for another attempt, should the route be rejected. */
  const service = useRef<Row | undefined>(undefined)
  useEffect(() => field.current?.focus(), [])
  const url = withScheme(address.trim() || example)
  const name = nameFor(url)
  const serve = async () => {
    if (address.trim() === '') throw new RequestFailed(400, { message: 'Enter the service address' })
    const [method, path] = service.current
      ? ['PUT', `/services/${service.current.id}`]
      : ['POST', '/services']
    service.current = (await request<Row>(method, path, { body: { name, url } })).body
    const { headers } = await request('POST', `/services/${service.current.id}/routes`, {
      body: { name, paths: ['/'] },
    })
    onSaved(await deliveryOf(headers))
  }
  const submit = (event: Event) => {
    event.preventDefault()
    void run(serve)
  }
  const curl = `curl ${token.value === '' ? '' : '-H "Kong-Admin-Token: $TOKEN" '}`
  const commands = [
    `${curl}${shellQuote(`${adminUrl}/services`)} -d name=${name} --data-urlencode ${shellQuote(`url=${url}`)}`,
    `${curl}${shellQuote(`${adminUrl}/services/${name}/routes`)} -d name=${name} -d paths=/`,
  ]
  const all = nodes.value.length
  return (
    <>
      <ViewHeading title="Start" headline="Add your first service">
        {counted(all, 'node')} {all === 1 ? 'is running' : 'are running and in sync'}. No services are
        configured yet.
      </ViewHeading>
      <form onSubmit={submit}>
        <input
          class="input"
          aria-label="Service address"
          aria-invalid={error?.status === 400 || undefined}
          placeholder={example}
          inputMode="url"
          spellcheck={false}
          ref={field}
          value={address}
          onInput={(event) => setAddress(event.currentTarget.value)}
        />
        <button type="submit" class="first" aria-busy={isBusy || undefined}>
          Add service
        </button>
      </form>
      <WriteFailure error={error} />
      <p class="under">
        The service will be named <b>{name}</b> and will receive all requests until you add more routes. If
        you have a <code>kong.yml</code>, drop it on this page or <a href={href('/file')}>choose the file</a>.
      </p>
      <Section title="Or use a terminal">
        <Code text={commands.join('\n')} />
      </Section>
    </>
  )
}

/** Derives a service name from the first label of the host. IP addresses and localhost get `web`. */
function nameFor(url: string): string {
  return /^[a-z]+:\/\/(?:www\.)?(?!localhost)([a-z][\w-]*)(?:[.:/]|$)/i.exec(url)?.[1]?.toLowerCase() ?? 'web'
}

function FirstRequest({ route }: { readonly route: Row | undefined }) {
  const { data } = useLoad(
    async () => route && (await read<Traffic>('/cluster/traffic', { route: String(route.id) })).recent,
    [route?.id],
    () => 500,
  )
  const url = `http://${proxyAddress.value}/`
  // A link instead of a fetch: this page's Content Security Policy forbids requests to other ports, and the
  // browser would hide their responses from it.
  const send = route && (
    <a class="button first" href={url} target="_blank" rel="noreferrer">
      Send it in a new tab
    </a>
  )
  return (
    <Section title="Then send your first request" note="to any node" end={send}>
      <Code text={`curl -i ${shellQuote(url)}`} />
      <div role="status">
        {!data?.requests && (
          <p class="under">Waiting for a request. It will appear here as soon as it arrives.</p>
        )}
        {data?.requests && data.errors < data.requests ? (
          <p class="arrived">
            Your first request arrived, and the service responded.{' '}
            <a href={href('/cluster')}>View the cluster</a>
          </p>
        ) : null}
        {data?.requests && data.errors === data.requests ? (
          <p class="arrived fail">
            × Your first request arrived, but it failed. Is the service running?{' '}
            <a href={href('/services')}>Check its address</a>
          </p>
        ) : null}
      </div>
    </Section>
  )
}
