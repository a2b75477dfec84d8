// /cluster: lists members and their positions, removes a node, joins another one.
import type { RouterContext } from '@koa/router'
import { z } from 'zod'
import { describeError } from '../../../base/errors.ts'
import { isStorable } from '../../../base/text.ts'
import { listedMember, memberList, memberStatuses } from '../../../reports/cluster-activity.ts'
import { count, countOrNull, listOf, text, texts } from '../../../reports/member-types.ts'
import { findNodes, type ListedNode } from '../../../reports/node-lookup.ts'
import type { ClusterPositions, FailedNodes } from '../../../reports/node-reports.ts'
import type { ActivityView } from '../activity-view.ts'
import { type AdminOperation, jsonResponse, pathParameter, queryParameter } from '../admin-operation.ts'
import { AdminError, badRequest, notFound } from '../errors.ts'
import { send, sendNothing } from '../reply.ts'
import { parametersOf } from '../request.ts'

export interface ClusterView {
  members(): readonly ListedNode[]
  /** Queries every node for its position. */
  positions(): Promise<ClusterPositions>
  /** Removes a node permanently. Resolves to false if there is no node `name`. */
  forceLeave(name: string): Promise<boolean>
  failedNodes(): Promise<FailedNodes>
  /** Removes the failed nodes that have stopped sending heartbeats, and returns all failed ones. */
  removeFailed(): Promise<FailedNodes>
  /** Connects to the node at `ip:port`. If it throws, the error's message is sent to the client. */
  joinAt(address: string): Promise<void>
}

const plainMemberList = z.object({ data: listOf(listedMember), total: count })

const shownPosition = listedMember.extend({
  applied: countOrNull.describe('the last change number that the node has applied'),
  lag: countOrNull.describe('the number of events that the node has not applied; null if unknown'),
  freshness: z
    .number()
    .min(0)
    .nullable()
    .describe('milliseconds since the node last confirmed that it is up to date'),
  propagation: z
    .record(text, z.number())
    .describe('milliseconds that the latest change took to arrive over each path'),
})
const positionList = z.object({ head: count, digest: text, data: listOf(shownPosition), total: count })

/** @param activity  queries the members for details; undefined for the list that Kong 0.8 has */
export function clusterRoutes(cluster: ClusterView, activity?: ActivityView): readonly AdminOperation[] {
  return [
    membersRoute(cluster, activity),
    positionsRoute(cluster),
    ...leaveRoutes(cluster),
    removeFailedRoute(cluster),
    joinRoute(cluster),
  ]
}

function membersRoute(cluster: ClusterView, activity: ActivityView | undefined): AdminOperation {
  const plainList = () => ({
    data: cluster.members().map(({ name, address, status }) => ({ name, address, status })),
  })
  return {
    method: 'get',
    path: '/cluster',
    summary: "Lists the cluster's nodes, as seen by this node",
    right: 'read',
    parameters: [
      queryParameter('status', 'only nodes in this state', { enum: [...memberStatuses, 'active'] }),
    ],
    responses: { 200: jsonResponse('The complete list', activity ? memberList : plainMemberList) },
    async handle(ctx) {
      const { status } = await parametersOf(ctx)
      // Kong 0.8's documentation also uses the name `active`.
      const wanted = status === 'active' ? 'alive' : status
      const list = (await activity?.members()) ?? plainList()
      const data = list.data.filter((member) => wanted === undefined || member.status === wanted)
      send(ctx, 200, { ...list, data, total: data.length })
    },
  }
}

function positionsRoute(cluster: ClusterView): AdminOperation {
  return {
    method: 'get',
    path: '/cluster/positions',
    summary: "Reports each node's position in the change log",
    right: 'read',
    responses: { 200: jsonResponse('The positions; unknown values are null', positionList) },
    async handle(ctx) {
      const { head, digest, members } = await cluster.positions()
      const data = members.map(({ name, address, status, applied, lag, freshnessMs, propagationMs }) => ({
        name,
        address,
        status,
        applied,
        lag,
        freshness: freshnessMs,
        propagation: propagationMs,
      }))
      send(ctx, 200, { head, digest, data, total: data.length })
    },
  }
}

/** The name is in the path or, as in Kong 0.8, in the query or body. */
function leaveRoutes(cluster: ClusterView): readonly AdminOperation[] {
  const forceLeave = async (ctx: RouterContext, text: string): Promise<void> => {
    const candidates = findNodes(cluster.members(), text).map(({ name }) => name)
    if (candidates.length > 1)
      throw new AdminError(409, { message: `Several nodes match ${text}`, candidates })
    // A registered node that is not a member yet is found only by its full name.
    const [name = text] = candidates
    if (!isStorable(name) || !(await cluster.forceLeave(name))) throw notFound()
    sendNothing(ctx)
  }
  const summary = 'Permanently removes a node from the cluster'
  const responses = {
    200: { description: 'The node was removed; the request is safe to repeat' },
    404: 'No node has this name, host or address',
    409: 'Several nodes have this host or address; `candidates` lists their names',
  }
  return [
    {
      method: 'delete',
      path: '/cluster',
      summary,
      parameters: [
        queryParameter('name', "the node's name, host or address; required here or in the body", text),
      ],
      responses: { ...responses, 400: 'No name was specified' },
      async handle(ctx) {
        const { name } = await parametersOf(ctx)
        if (typeof name !== 'string' || name === '') throw badRequest('Missing node "name"')
        await forceLeave(ctx, name)
      },
    },
    {
      method: 'delete',
      path: '/cluster/nodes/:name',
      summary,
      parameters: [pathParameter('name', "the node's name, host or address")],
      responses,
      handle: (ctx) => forceLeave(ctx, ctx.params.name as string),
    },
  ]
}

function removeFailedRoute(cluster: ClusterView): AdminOperation {
  const skipped = texts.describe('failed nodes with a recent heartbeat, which may still be serving traffic')
  return {
    method: 'delete',
    path: '/cluster/nodes',
    summary: 'Permanently removes all failed nodes from the cluster',
    parameters: [queryParameter('status', 'needed', { enum: ['failed'] })],
    responses: {
      200: jsonResponse('The names of the nodes', z.object({ removed: texts, skipped })),
      400: '`status` is not `failed`',
    },
    async handle(ctx) {
      const { status } = await parametersOf(ctx)
      if (status !== 'failed') throw badRequest('Expected status=failed, or a node name in the path')
      const { silent, beating } = await cluster.removeFailed()
      send(ctx, 200, { removed: silent, skipped: beating })
    },
  }
}

function joinRoute(cluster: ClusterView): AdminOperation {
  return {
    method: 'post',
    path: '/cluster',
    summary: 'Connects this node to another one',
    body: z.object({ address: text.describe('`ip:port` of a node') }),
    responses: {
      200: { description: 'The nodes are connected' },
      400: 'No address was specified, or no node responds at that address',
    },
    async handle(ctx) {
      const { address } = await parametersOf(ctx)
      if (typeof address !== 'string' || address === '') throw badRequest('Missing node "address"')
      await cluster.joinAt(address).catch((error) => {
        throw badRequest(describeError(error))
      })
      sendNothing(ctx)
    },
  }
}
