// A fake scheduler and kubelet. It runs no container: it reports new pods as ready, and removes
// terminating ones.
import type { ControlPlane } from './control-plane.ts'

/** A Service routes only to pods that are bound to a Node. */
const machine = { apiVersion: 'v1', kind: 'Node', metadata: { name: 'machine' } }

export class Kubelet {
  readonly #plane: ControlPlane
  /** The pod of a Job ends at once, in this phase. */
  jobPhase: 'Succeeded' | 'Failed' = 'Succeeded'
  #podsStarted = 0

  static async register(plane: ControlPlane): Promise<Kubelet> {
    await plane.create(machine)
    return new Kubelet(plane)
  }

  private constructor(plane: ControlPlane) {
    this.#plane = plane
  }

  /** Updates the pods while `work` runs, and once more after its end. */
  async during(work: Promise<unknown>): Promise<void> {
    let hasEnded = false
    const outcome = work.finally(() => {
      hasEnded = true
    })
    const attending = this.#plane.until(async () => {
      const isLastRound = hasEnded
      await this.#attend().catch((error) => {
        // A controller can remove a pod between two calls.
        if (!String(error).includes('(NotFound)')) throw error
      })
      return isLastRound
    })
    await Promise.all([outcome, attending])
  }

  async #attend(): Promise<void> {
    for (const { metadata, spec } of await this.#plane.list('pods')) {
      if (metadata.deletionTimestamp) await this.#plane.kubectl('delete', 'pod', metadata.name, '--force')
      else if (!spec.nodeName)
        await this.#start(metadata.name, spec.restartPolicy === 'Never' ? this.jobPhase : 'Running')
    }
  }

  async #start(name: string, phase: string): Promise<void> {
    await this.#plane.create({
      apiVersion: 'v1',
      kind: 'Binding',
      metadata: { name },
      target: machine.metadata,
    })
    const podIP = `203.0.113.${++this.#podsStarted}`
    const conditions = [{ type: 'Ready', status: phase === 'Running' ? 'True' : 'False' }]
    const patch = JSON.stringify({ status: { phase, podIP, podIPs: [{ ip: podIP }], conditions } })
    await this.#plane.kubectl('patch', 'pod', name, '--subresource=status', '--patch', patch)
  }
}
