// Runs Prometheus on loopback, with the shipped alerts.
// https://prometheus.io/docs/prometheus/latest/querying/api/
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { stringify } from 'yaml'
import { send } from '../node/node-process.ts'
import { root } from '../sources.ts'
import { until } from '../wait.ts'
import { ServerProcess } from './server-process.ts'

export const alertsFile = join(root, 'docs/deploy/alerts.yml')

type Labels = Readonly<Record<string, string>>

export interface Alert {
  readonly state: 'pending' | 'firing'
  readonly labels: Labels
  readonly annotations: Labels
}

export class Prometheus {
  readonly #server: ServerProcess

  private constructor(server: ServerProcess) {
    this.#server = server
  }

  /** @param targets  the status ports of nodes */
  static async start(program: string, folder: string, targets: readonly string[]): Promise<Prometheus> {
    const path = join(folder, 'prometheus.yml')
    const settings = {
      global: { scrape_interval: '2s', evaluation_interval: '1s' },
      rule_files: [alertsFile],
      scrape_configs: [{ job_name: 'troop', static_configs: [{ targets }] }],
    }
    await writeFile(path, stringify(settings))
    const server = await ServerProcess.start(program, (port) => [
      `--config.file=${path}`,
      `--storage.tsdb.path=${join(folder, 'series')}`,
      `--web.listen-address=127.0.0.1:${port}`,
    ])
    await until(async () => (await send('GET', `http://127.0.0.1:${server.port}/-/ready`)).status === 200)
    return new Prometheus(server)
  }

  stop(): Promise<void> {
    return this.#server.stop()
  }

  /** Returns the series of an instant query. */
  async query(query: string): Promise<{ labels: Labels; value: number }[]> {
    const { result } = await this.#ask(`query?${new URLSearchParams({ query })}`)
    return result.map(({ metric, value }: { metric: Labels; value: [number, string] }) => ({
      labels: metric,
      value: Number(value[1]),
    }))
  }

  async alerts(): Promise<Alert[]> {
    return (await this.#ask('alerts')).alerts
  }

  /** Returns the names of the rules whose last evaluation has failed, or that have had none. */
  async unhealthyRules(): Promise<string[]> {
    const groups: { rules: Labels[] }[] = (await this.#ask('rules')).groups
    const unhealthy = groups.flatMap(({ rules }) => rules).filter(({ health }) => health !== 'ok')
    return unhealthy.map(({ name, lastError }) => `${name}: ${lastError}`)
  }

  async #ask(path: string) {
    const { status, text, body } = await send('GET', `http://127.0.0.1:${this.#server.port}/api/v1/${path}`)
    expect(status, text).to.equal(200)
    return body.data
  }
}
