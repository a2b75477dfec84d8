// The cluster-wide activity that the Admin API's lists of members, events and routes need.

import type { MemberList, MemberState, RouteTrafficList } from '../../reports/cluster-activity.ts'

export interface ActivityView {
  members(): Promise<MemberList>
  /** Reports each new status of a member until `end` is called. */
  watchMembers(onChange: (member: MemberState) => void): { end(): void }
  routeTraffic(): Promise<RouteTrafficList>
}
