// Changes method, path, headers, query string and body of requests. Values can be templates, such as
// `$(headers.host)`. Header and query parameter values can contain vault references.
import { describeError } from '../../../base/errors.ts'
import type { JsonObject } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import { Fault } from '../../../model/fault.ts'
import { described, record, text } from '../../../model/fields.ts'
import { LuaPattern } from '../../../model/regex/lua-pattern.ts'
import type { Format } from '../../../model/schema.ts'
import { embeddedValuesOf } from '../../../model/secrets/vault-values.ts'
import type { NodeHost } from '../../api/node-host.ts'
import { andThen } from '../../api/plugin.ts'
import type { PluginRequest } from '../../api/request.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { headerValue } from '../../kit/auth/identity.ts'
import { headerNames, headerPairs, headerRenames, names, pairs } from '../../kit/editing/edit-schema.ts'
import { type Edits, editsOf, headerEditsOf, hidesValues, mapValues } from '../../kit/editing/edits.ts'
import { isFieldValue } from '../../kit/header-field.ts'
import { spellingIn } from '../../kit/header-spelling.ts'
import { transformerEdits } from '../../kit/request-notes.ts'
import { forAllProtocols } from '../../kit/schema-fields.ts'
import { argumentPairs, toBytes } from '../../lua/strings.ts'
import { editBody } from './body-edits.ts'
import {
  copyFormToQuery,
  editHeaders,
  editQuery,
  editsHeaders,
  replacePath,
  sentSecretNames,
} from './request-edits.ts'
import {
  encodeForUri,
  needsLua,
  parseTemplate,
  type Template,
  type TemplateInput,
  templateReferences,
  templateWarning,
} from './template.ts'

const template = { format: validateTemplate, warn: templateWarning }
const inQuery = { ...template, embeds: { referencesIn: templateReferences, value: text() } }
const inHeader = { ...template, embeds: { ...inQuery.embeds, value: text({ format: validateHeaderSecret }) } }

/** @param action  completes the field description that begins with "Headers" */
function values(action: string) {
  const help = (subject: string) => `${subject} ${action}, each as \`name:value\`.`
  return {
    headers: described(headerPairs(inHeader), help('Headers')),
    querystring: described(pairs(inQuery), help('Query parameters')),
    body: described(pairs(template), help('Form or JSON body fields')),
  }
}

export const requestTransformer = defineShippedPlugin({
  name: 'request-transformer',
  about: {
    group: 'Change requests and responses',
    purpose: 'Changes the headers, query, path or body of requests.',
    usualFields: ['add.headers', 'replace.headers', 'remove.headers', 'replace.uri'],
  },
  priority: 801,
  traits: {
    role: 'intercepts',
    describeStricterCheck: (config) =>
      hidesValues(editsOf(config, 'body'))
        ? 'bodies that the rules cannot read are rejected: have clients send valid UTF-8, plain or with gzip'
        : undefined,
    guardsHeaders: editsHeaders,
    sentSecretNames,
    plainFields: ['http_method', 'remove', 'rename'],
    runsLua: memoize(runsLua),
  },
  streams: 'skips',
  foresees: true,
  schema: {
    fields: {
      ...forAllProtocols,
      config: record({
        http_method: described(
          text({ match: new LuaPattern('^%u+$'), format: validateMethod }),
          'The method to send to the service, in uppercase.',
        ),
        remove: record({
          headers: described(headerNames, 'The names of the headers to remove.'),
          querystring: described(names, 'The names of the query parameters to remove.'),
          body: described(names, 'The names of the fields to remove from a form or JSON body.'),
        }),
        rename: record({
          headers: described(headerRenames, 'Headers to rename, each as `old:new`.'),
          querystring: described(pairs(), 'Query parameters to rename, each as `old:new`.'),
          body: described(pairs(), 'Form or JSON body fields to rename, each as `old:new`.'),
        }),
        replace: record({
          uri: described(
            text({ format: validatePath, warn: templateWarning }),
            'The path to send to the service. It can be a template, such as `/v2/$(uri_captures.id)`.',
          ),
          ...values('to replace if they exist'),
        }),
        add: record(values('to add if they are missing')),
        append: record(values('to append to any existing values')),
      }),
    },
  },
  open: (host) => ({
    access(request, config) {
      const changes = changesOf(config)(request, host)
      const { uri, headers, querystring, body } = changes
      if (uri !== undefined) replacePath(request, uri)
      if (config.http_method !== null) request.method = config.http_method
      return andThen(config.http_method === null ? undefined : copyFormToQuery(request), () => {
        editHeaders(request, headers)
        transformerEdits.set(request, changes)
        // A template can be empty for callers without credentials, and services reject an empty header.
        if (request.headers.get('authorization') === '') request.headers.remove('authorization')
        return andThen(editBody(request, body), () => {
          editQuery(request, querystring, true)
          return undefined
        })
      })
    },
  }),
})

interface Changes {
  readonly uri: string | undefined
  readonly headers: Edits
  readonly querystring: Edits
  readonly body: Edits
}

/** Templates see the request as it was before the first change. */
const changesOf = memoize((config: JsonObject): ((request: PluginRequest, host: NodeHost) => Changes) => {
  const { uri } = config.replace as { readonly uri?: string | null }
  const secrets = new Map(embeddedValuesOf(config))
  const parse = (edits: Edits) => mapValues(edits, (text) => parseTemplate(text, { secrets }))
  const [headers, querystring] = [parse(headerEditsOf(config)), parse(editsOf(config, 'querystring'))]
  const body = mapValues(editsOf(config, 'body'), (text) => parseTemplate(text))
  const path = uri ? parseTemplate(uri, { encode: encodeForUri }) : undefined
  const fill = (input: TemplateInput): Changes => {
    const render = (template: Template) => template(input)
    return {
      uri: path?.(input),
      // Users often put a space after the colon.
      headers: mapValues(headers, (template) => headerValue(template(input).trim())),
      querystring: mapValues(querystring, render),
      body: mapValues(body, render),
    }
  }
  if (JSON.stringify(config).includes('$(')) return (request, host) => fill(inputOf(request, host))
  const changes = fill({} as TemplateInput)
  return () => changes
})

function runsLua({ replace, add, append }: JsonObject): boolean {
  const values = [replace, add, append].flatMap((edits) => Object.values(edits ?? {}).flat())
  return values.some((value) => needsLua(String(value)))
}

function validateTemplate(value: string): ReturnType<Format> {
  try {
    parseTemplate(value)
    return undefined
  } catch (error) {
    return new Fault('plugin', `template '${value.trim()}': ${describeError(error)}`)
  }
}

function validateHeaderSecret(secret: string): ReturnType<Format> {
  return isFieldValue(secret) ? undefined : new Fault('plugin', 'must not contain control characters')
}

function validatePath(uri: string): ReturnType<Format> {
  if (/^\w+:\/\//.test(uri))
    return new Fault('plugin', `expected a path such as /v2/$(uri_captures.id), got '${uri}'`)
  return validateTemplate(uri)
}

function validateMethod(name: string): ReturnType<Format> {
  return name === 'CONNECT'
    ? new Fault('plugin', 'CONNECT opens a tunnel, which services do not support')
    : undefined
}

/** Returns the parts of a request that templates can read. */
function inputOf(request: PluginRequest, host: NodeHost): TemplateInput {
  const { headers, incoming, query, captures } = request
  const header = (name: string) => {
    const values = (name.toLowerCase() === 'host' ? incoming.headers : headers).all(name)
    // Several fields of one name are a list (RFC 9110, 5.3).
    return values.length === 0 ? undefined : values.join(', ')
  }
  return {
    host,
    request,
    // Lua names have no hyphens, so nginx treats `user_agent` as `user-agent`.
    headers: (name) => header(spellingIn(headers, name)),
    query_params: (name) => argumentPairs(query?.split('&') ?? []).find(([key]) => key === name)?.[1],
    uri_captures: (name) =>
      captures && Object.hasOwn(captures, name) ? toBytes(captures[name] ?? '') : undefined,
  }
}
