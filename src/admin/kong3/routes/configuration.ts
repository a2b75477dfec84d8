// The whole configuration at once: /config in Kong's form, /config/plan and /config/apply for files of any
// dialect.

import type { RouterContext } from '@koa/router'
import { z } from 'zod'
import { parseJsonBody } from '../../../base/parsing/json-body.ts'
import { visitJson } from '../../../base/parsing/json-syntax.ts'
import { decodeText } from '../../../base/text.ts'
import {
  type ConfigurationRequest,
  configurationReport,
  configurationRequest,
  reportedError,
} from '../../../reports/configuration-change.ts'
import { anyObject, listOf, text } from '../../../reports/member-types.ts'
import type { CopiedFile, ExportedFile, ExportRequest } from '../../declarative/configuration.ts'
import {
  type Ask,
  type ConfigurationResult,
  charactersOf,
  createRunner,
  type ServiceOptions,
} from '../../declarative/configuration-service.ts'
import { describeFault } from '../../declarative/errors.ts'
import { type AdminOperation, jsonResponse, queryParameter } from '../../server/admin-operation.ts'
import { AuditLog } from '../../server/audit-log.ts'
import { readBody } from '../../server/body.ts'
import { type CopyReadOptions, copyHeader, orFromCopy } from '../../server/copy-reads.ts'
import { badRequest } from '../../server/errors.ts'
import type { EventStreams } from '../../server/event-streams.ts'
import { send } from '../../server/reply.ts'
import { actorOf } from '../../server/request.ts'
import { isReader, requireRight } from '../../server/rights.ts'
import {
  deliverResult,
  parseRequest,
  type ResultOptions,
  refusalResponse,
  sendResult,
  statusOf,
} from '../configuration-results.ts'
import { sendExport } from '../export-response.ts'
import { readFilesInput } from '../input.ts'
import { queryOf } from '../listing.ts'
import { ReaderPlans } from '../reader-plans.ts'
import { momentParameter, parseMoment } from './history.ts'

const described = jsonResponse('The changes', configurationReport)
const refused = refusalResponse('The files contain errors, which are listed in `errors`', configurationReport)
const outdated = refusalResponse('The plan is out of date', configurationReport)
const exported = z.object({
  config: text,
  warnings: listOf(reportedError)
    .exactOptional()
    .describe('with `tags`: child entities that do not have the tags'),
})
const converted = z.object({ config: text, notes: listOf(reportedError) })
const loaded = configurationReport.omit({ routes: true, shadow: true }).catchall(anyObject)

/** A file has up to 16 MB, and escapes in JSON can double that. */
const bodyBytesMax = 40 * 2 ** 20

/** Begins a shadow run of a plan, and responds with both when it has ended. */
export type SendShadowed = (
  ctx: RouterContext,
  streams: EventStreams,
  plan: ConfigurationResult,
  ms: number,
  request: ConfigurationRequest,
) => void

export interface ShadowOptions {
  readonly streams: EventStreams
  /** Undefined without workers, as in the test bench of plugins. */
  readonly sendShadowed?: SendShadowed
}

export function configurationRoutes(
  options: ServiceOptions & ResultOptions & CopyReadOptions & ShadowOptions,
): readonly AdminOperation[] {
  const { run, runInChild } = createRunner(options)
  const readerPlans = new ReaderPlans(runInChild, options.clock)
  const audit = new AuditLog(options)

  const runRequest = <T>({ files, api_tokens, at }: ConfigurationRequest, ask: Ask<T>): Promise<T> =>
    api_tokens || at !== undefined ? runInChild(ask) : run(charactersOf(files), ask)

  const logExport = (ctx: RouterContext): void => {
    if (!isReader(ctx)) audit.logExport(ctx)
  }

  const sendPlan = async (ctx: RouterContext): Promise<void> => {
    if (isReader(ctx)) return sendResult(ctx, await readerPlans.plan(() => readRequest(ctx)))
    const asked = await readRequest(ctx)
    const { shadow_ms: shadowMs, at } = asked
    if (shadowMs && at !== undefined)
      throw badRequest('shadow_ms: a shadow run is not possible for a plan against a past state')
    const plan = await runRequest(asked, (service) => service[shadowMs ? 'planShadow' : 'plan'](asked))
    if (shadowMs && plan.shadow && options.sendShadowed)
      options.sendShadowed(ctx, options.streams, plan, shadowMs, asked)
    else sendResult(ctx, plan)
  }

  const apply = async (
    ctx: RouterContext,
    asked: ConfigurationRequest,
    method: 'apply' | 'load' = 'apply',
  ): Promise<ConfigurationResult> => {
    if (asked.at !== undefined) throw badRequest('at: only a plan can be run against a past state')
    if (asked.shadow_ms !== undefined)
      throw badRequest('shadow_ms: a shadow run is only possible with a plan')
    const result = await runRequest(asked, (service) => service[method](asked, actorOf(ctx)))
    return deliverResult(ctx, result, { ...options, ackTimeoutMs: asked.timeout_ms })
  }

  const exportStored = async (ctx: RouterContext): Promise<void> => {
    const asked = parseExport(ctx)
    await sendExport(ctx, options, (write) => {
      const ask: Ask<ExportedFile> = (service) => service.export(asked, write)
      return asked.at === undefined ? run(0, ask, isReader(ctx)) : runInChild(ask, isReader(ctx))
    })
    logExport(ctx)
  }

  // Always in a process of its own: during an outage, requests need this thread for their lookups.
  const exportCopy = async (ctx: RouterContext): Promise<void> => {
    const asked = parseExport(ctx)
    const { position } = await sendExport<CopiedFile>(ctx, options, (write) =>
      runInChild((service) => service.exportCopy(asked, write), isReader(ctx)),
    )
    ctx.set(copyHeader, String(position))
    logExport(ctx)
  }

  const exportPresent = orFromCopy(options.copy, exportStored, exportCopy)

  return [
    {
      method: 'post',
      path: '/config/plan',
      summary: 'Previews the changes that applying the files would make, without changing anything',
      right: 'read',
      body: configurationRequest,
      bodyBytesMax,
      responses: { 200: described, 400: refused },
      handle: sendPlan,
    },
    {
      method: 'post',
      path: '/config/apply',
      summary: 'Applies configuration files to the gateway atomically',
      body: configurationRequest,
      bodyBytesMax,
      responses: { 200: described, 400: refused, 409: outdated },
      async handle(ctx) {
        sendResult(ctx, await apply(ctx, await readRequest(ctx)))
      },
    },
    {
      method: 'get',
      path: '/config',
      summary: 'Exports the configuration as a file, including secrets unless the token is read-only',
      right: 'read',
      parameters: [
        queryParameter('tags', 'only entities with all of these tags, separated by commas', text),
        queryParameter('format', 'kong or deck', { type: 'string', enum: ['kong', 'deck'] }),
        momentParameter('at', 'export the configuration as it was at this point'),
      ],
      responses: {
        200: jsonResponse('The file', exported),
        404: '`at` is not in the log',
      },
      // The copy has no past.
      handle: (ctx) => (queryOf(ctx).at === undefined ? exportPresent(ctx) : exportStored(ctx)),
    },
    {
      method: 'get',
      path: '/config/from-apis',
      summary: 'Exports Kong 0.8 APIs as a file of services and routes, including their secrets',
      responses: {
        200: jsonResponse('The file, with notes on differences in behavior', converted),
      },
      async handle(ctx) {
        send(ctx, 200, { ...(await runInChild((service) => service.exportApis())) })
        logExport(ctx)
      },
    },
    {
      method: 'post',
      path: '/config',
      summary: 'Replaces the entire configuration with a file, like Kong in DB-less mode',
      body: exported.partial(),
      bodyBytesMax,
      parameters: [
        queryParameter('check_hash', 'set to 1 to return 304 if nothing changes', text),
        queryParameter('flatten_errors', 'set to 1 to list errors by entity in `flattened_errors`', text),
      ],
      responses: {
        201: jsonResponse('The changes, and the entities in the file by type and id', loaded),
        304: { description: 'With `check_hash`: the gateway already matches the file' },
        400: 'The file contains errors; nothing was changed',
      },
      async handle(ctx) {
        const { check_hash, flatten_errors } = queryOf(ctx)
        const text = await readFile(ctx)
        const files = [{ name: 'config', text }]
        const asked = configurationRequest.parse({ files, prune: true })
        const result = await apply(ctx, asked, 'load')
        const { errors, outcome } = result.report
        // A hash of the text would overlook what others have written since.
        const isSame = outcome === 'unchanged' && isOn(check_hash)
        if (errors.length === 0) return sendResult(ctx, result, isSame ? 304 : 201)
        const message = `declarative config is invalid: ${errors.map(describeFault).join('; ')}`
        const fields = await run(charactersOf(files), (service) =>
          service.errorFields(text, errors, isOn(flatten_errors)),
        )
        const error = { code: 14, name: 'invalid declarative configuration', message, ...fields }
        send(ctx, statusOf(result.report), { ...error, errors })
      },
    },
  ]
}

function parseExport(ctx: RouterContext): ExportRequest {
  const { tags = '', format = 'kong', at } = queryOf(ctx)
  if (format !== 'kong' && format !== 'deck') throw badRequest('format: expected kong or deck')
  return { tags: tags.split(',').filter(Boolean), format, isMasked: isReader(ctx), at: parseMoment('at', at) }
}

function isOn(parameter: string | undefined): boolean {
  return parameter === '1' || parameter === 'true'
}

async function readRequest(ctx: RouterContext): Promise<ConfigurationRequest> {
  const asked = parseRequest(configurationRequest, (await readFilesInput(ctx, bodyBytesMax)).input)
  // A shadow run shows the paths of requests, and runs the patterns of the files on all nodes.
  if (asked.shadow_ms !== undefined) requireRight(ctx, 'admin')
  return asked
}

/** The file is the body, or its member `config`. */
async function readFile(ctx: RouterContext): Promise<string> {
  if (/^(multipart\/form-data|application\/x-www-form-urlencoded)/i.test(ctx.get('Content-Type'))) {
    const { config } = (await readFilesInput(ctx, bodyBytesMax)).input
    return typeof config === 'string' ? config : ''
  }
  const body = decodeText(await readBody(ctx, bodyBytesMax))
  if (body === undefined) throw badRequest('The body is not UTF-8')
  // A job parses the file, so its values are not built here.
  let config = ''
  const isJson = visitJson(body, (name, source) => {
    if (name !== '' && JSON.parse(name) === 'config') config = source
  })
  if (!isJson || !config.startsWith('"')) return body
  return parseJsonBody(config, ctx.parseMemory) as string
}
