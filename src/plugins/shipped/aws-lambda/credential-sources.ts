// Finds the credentials of a configuration. The AWS SDK finds and renews the node's own credentials.
import { defaultProvider } from '@aws-sdk/credential-provider-node'
import QuickLRU from 'quick-lru'
import type { NodeHost } from '../../api/shipped.ts'
import { AssumedRole } from './assumed-role.ts'
import { type AwsClient, type Credentials, regionOf } from './aws-client.ts'
import type { LambdaConfig } from './schema.ts'

type Source = () => Promise<Credentials>

/** Configurations that agree in these fields share their credentials. */
const sourceFields = /^(?:aws_.*|proxy_url|timeout)$/

/** Evicting a source costs one more STS call. */
const sourcesMax = 1000

export class CredentialSources {
  readonly #aws: AwsClient
  readonly #host: NodeHost
  readonly #sources = new QuickLRU<string, Source>({ maxSize: sourcesMax })

  constructor(aws: AwsClient, host: NodeHost) {
    this.#aws = aws
    this.#host = host
  }

  read(config: LambdaConfig): Promise<Credentials> {
    const key = keyOf(config)
    const source = this.#sources.get(key) ?? this.#sourceOf(config)
    this.#sources.set(key, source)
    return source().catch((error: unknown) => {
      // After one failure of IMDSv2 (the instance metadata service), an SDK credential provider never tries
      // it again.
      this.#sources.delete(key)
      throw error
    })
  }

  /** The SDK hides a failed renewal and returns its old credentials, so only a new source recovers. */
  remove(config: LambdaConfig): void {
    this.#sources.delete(keyOf(config))
  }

  #sourceOf(config: LambdaConfig): Source {
    const caller = this.#callerOf(config)
    if (!config.aws_assume_role_arn) return caller
    const role = new AssumedRole({ aws: this.#aws, clock: this.#host.clock, caller, config })
    return () => role.read()
  }

  #callerOf(config: LambdaConfig): Source {
    const { aws_key: accessKeyId, aws_secret: secretAccessKey } = config
    if (accessKeyId !== null && secretAccessKey !== null)
      return async () => ({ accessKeyId, secretAccessKey })
    const warn = (reason: string) =>
      this.#host.logger.warn('the credentials for AWS have a problem', { reason })
    return defaultProvider({
      // The SDK's other log levels can show the requests and responses of STS.
      logger: { warn, debug() {}, info() {}, error() {} },
      ec2MetadataV1Disabled: config.aws_imds_protocol_version === 'v2',
      parentClientConfig: { region: regionOf(config), requestHandler: this.#aws.handlerFor(config) },
    })
  }
}

function keyOf(config: LambdaConfig): string {
  return JSON.stringify(Object.entries(config).filter(([name]) => sourceFields.test(name)))
}
