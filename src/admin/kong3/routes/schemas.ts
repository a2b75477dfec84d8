// /schemas: schema documents, from which clients read types and defaults, and validation that writes nothing.

import type { JsonObject } from '../../../base/json.ts'
import type { PluginType } from '../../../model/entities/plugins.ts'
import type { GatewayModel } from '../../../model/model.ts'
import type { Entity } from '../../../model/schema.ts'
import { isHiddenField, isSecretField } from '../../../model/secrets/masked-row.ts'
import { tableOf } from '../../../model/stored.ts'
import { type CredentialEntity, credentialEntityList } from '../../../reports/credential-entities.ts'
import { formHints } from '../../../reports/form-hints.ts'
import { type AdminOperation, jsonResponse, pathParameter } from '../../server/admin-operation.ts'
import { send } from '../../server/reply.ts'
import { hasRight, requireRight } from '../../server/rights.ts'
import { isCredential, rightToWrite } from '../consumer-rows.ts'
import { prepareWrite } from '../entity-writer.ts'
import { formHintsOf } from '../form-hints.ts'
import { readInput } from '../input.ts'
import { rejectWith } from '../rejections.ts'
import { SlowChecks } from '../slow-checks.ts'

export function schemaRoutes(model: GatewayModel, plugins: readonly PluginType[]): readonly AdminOperation[] {
  // Literal paths come first, so that /schemas/plugins/validate is not read as a plugin called validate.
  return [
    {
      method: 'post',
      path: '/schemas/:entity/validate',
      summary: 'Validates an entity without checking it against other entities',
      right: 'consumers',
      parameters: [pathParameter('entity', 'e.g. `services`')],
      body: { json: { type: 'object' }, form: { type: 'object' } },
      responses: {
        200: jsonResponse('The entity is valid', { type: 'object' }),
        400: 'The validation errors',
        404: 'No such entity',
      },
      async handle(ctx) {
        const name = ctx.params.entity as string
        const entity = model.entities.get(name) ?? rejectUnknown('entity', name)
        requireRight(ctx, rightToWrite(entity))
        const slowChecks = new SlowChecks(ctx.parseMemory)
        const write = { ...(await readInput(ctx)), requirePrepared: slowChecks.require }
        await slowChecks.around(() => prepareWrite(model, entity, write))
        send(ctx, 200, { message: 'schema validation successful' })
      },
    },
    credentialsRoute(model),
    {
      method: 'get',
      path: '/schemas/forms/hints',
      summary: "Lists each plugin's purpose, group and common fields, and the fields that have no effect",
      right: 'read',
      responses: { 200: jsonResponse('The hints, by entity and by plugin', formHints) },
      handle: (ctx) => send(ctx, 200, formHintsOf([...model.entities.values()], plugins)),
    },
    documentRoute('/schemas/plugins/:name', 'plugin', (name) => model.pluginDocument(name)),
    documentRoute('/schemas/vaults/:name', 'vault', (name) => model.vaultDocument(name)),
    documentRoute('/schemas/:name', 'entity', (name) => model.entityDocument(name)),
    documentRoute('/plugins/schema/:name', 'plugin', (name) => configOf(model.pluginDocument(name))),
  ]
}

function credentialsRoute({ entities }: GatewayModel): AdminOperation {
  const credentials = [...entities.values()].filter(isCredential)
  return {
    method: 'get',
    path: '/schemas/consumers/credentials',
    summary: 'Lists the entity types that can belong to a consumer',
    right: 'read',
    responses: { 200: jsonResponse('Their names, paths and secret fields', credentialEntityList) },
    handle(ctx) {
      const isMasked = hasRight(ctx, 'consumers') ? isSecretField : isHiddenField
      send(ctx, 200, { data: credentials.map((entity) => describeCredential(entity, isMasked)) })
    },
  }
}

function describeCredential(entity: Entity, isMasked: typeof isSecretField): CredentialEntity {
  const { name, fields, paths = { all: name, owned: name }, key = null } = entity
  return {
    name,
    table: tableOf(entity).name,
    paths,
    key,
    secrets: Object.keys(fields).filter((field) => isMasked(entity, field)),
    ...(entity.expires && { expires: true }),
  }
}

function documentRoute(
  path: string,
  kind: string,
  find: (name: string) => JsonObject | undefined,
): AdminOperation {
  return {
    method: 'get',
    path,
    summary: `Returns the fields and validation rules for one ${kind}`,
    right: 'read',
    parameters: [pathParameter('name', `name of the ${kind}`)],
    responses: { 200: jsonResponse('The schema', { type: 'object' }), 404: `No such ${kind}` },
    handle(ctx) {
      const name = ctx.params.name as string
      send(ctx, 200, find(name) ?? rejectUnknown(kind, name))
    },
  }
}

function rejectUnknown(kind: string, name: string): never {
  return rejectWith({ status: 404, body: { message: `No ${kind} named '${name}'` } })
}

/** For the legacy path /plugins/schema/:name, which shows only the fields of `config`. */
function configOf(document: JsonObject | undefined): JsonObject | undefined {
  const fields = document?.fields as readonly JsonObject[] | undefined
  return fields?.find(({ config }) => config)?.config as JsonObject | undefined
}
