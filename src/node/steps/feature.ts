// Defines a feature: a self-contained part of a node, such as metrics or shadow runs, that is declared as one
// value, like a plugin. src/features/features.ts lists them, and src/node imports none.

import type { StartupWait } from '../listeners/startup-wait.ts'
import type { FeaturePart, NamedParts } from './feature-part.ts'
import type { WithWorkers } from './workers.ts'

export interface Feature<Part = unknown> {
  /** Runs once on each node, before it joins the cluster. It must open nothing: `start` does. */
  create(node: FeatureNode): Part & FeaturePart
  /** The metrics are declared outside `create`, since the manual lists them without a node. */
  readonly metrics: readonly FeatureMetric<Part>[]
}

export interface FeatureMetric<Part> {
  /** The heading in docs/reference/metrics.md. */
  readonly group: string
  readonly name: string
  readonly type: 'counter' | 'gauge'
  readonly help: string
  readonly labels: readonly string[]
  /** A series without a value is left out. */
  read(part: Part): Promise<readonly { labels: Record<string, string>; value: number | undefined }[]>
}

type NamedFeatures = { readonly [Name in keyof NamedParts]: Feature<NamedParts[Name]> }
export type FeatureList = NamedFeatures & Readonly<Record<string, Feature>>

/** The node as its features see it. */
export interface FeatureNode extends WithWorkers {
  readonly startupWait: StartupWait
  readonly features: NodeFeatures
}

export function defineFeature<Part>(
  create: (node: FeatureNode) => Part & FeaturePart,
  metrics: readonly FeatureMetric<NoInfer<Part>>[] = [],
): Feature<Part> {
  return { create, metrics }
}

/** The features of one node. Each is created at its first use, so one feature can build on another. */
export class NodeFeatures {
  readonly list: FeatureList
  readonly #node: () => FeatureNode
  readonly #parts = new Map<Feature, FeaturePart>()

  constructor(list: FeatureList, node: () => FeatureNode) {
    this.list = list
    this.#node = node
  }

  /** The parts have the order of the list. */
  get parts(): FeaturePart[] {
    return Object.values(this.list).map((feature) => this.partOf(feature))
  }

  named<Name extends keyof NamedParts>(name: Name): NamedParts[Name] {
    const list: NamedFeatures = this.list
    return this.partOf(list[name])
  }

  partOf<Part>(feature: Feature<Part>): Part & FeaturePart {
    if (!this.#parts.has(feature)) this.#parts.set(feature, feature.create(this.#node()))
    return this.#parts.get(feature) as Part & FeaturePart
  }
}
