// The activity of all nodes, as far as the lists of members, events and routes show it.

import type { MemberList, MemberState, RouteTrafficList } from '../../reports/cluster-activity.ts'

export interface ActivityView {
  members(): Promise<MemberList>
  /** Reports each new status of a member until `end` is called. */
  watchMembers(onChange: (member: MemberState) => void): { end(): void }
  routeTraffic(): Promise<RouteTrafficList>
}
