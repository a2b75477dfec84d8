// A demonstration that a key press in the local cluster starts. It removes the entities and servers that it
// adds.
import type { LocalNode } from './local-node.ts'

export type Demo = (cluster: DemoCluster) => Promise<void>

export interface DemoCluster {
  print(line: string): void
  /** Starts a further node with these variables. It leaves the cluster when the demonstration ends. */
  startNode(variables: Readonly<Record<string, string>>): Promise<LocalNode>
  /** Returns a running node with a proxy and an Admin API, or throws. */
  findNode(): LocalNode
  callAdmin(url: string, path: string, call: { method?: 'DELETE'; body?: object }): Promise<{ body: unknown }>
  sparePort(): Promise<number>
}
