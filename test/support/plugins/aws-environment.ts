// Keeps the AWS SDK away from the credentials of this machine, and from every address but a mock's.
import { devNull } from 'node:os'

/**
 * Replaces all AWS environment variables in this process, and so in the nodes that it starts.
 * @param mockUrl  replaces STS and the instance metadata service
 * @returns        a function that restores the variables
 */
export function isolateAws(mockUrl: string): () => void {
  const original = removeVariables()
  Object.assign(process.env, {
    AWS_CONFIG_FILE: devNull,
    AWS_SHARED_CREDENTIALS_FILE: devNull,
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_EC2_METADATA_SERVICE_ENDPOINT: mockUrl,
    AWS_ENDPOINT_URL: mockUrl,
    AWS_ENDPOINT_URL_STS: mockUrl,
  })
  return () => {
    removeVariables()
    Object.assign(process.env, original)
  }
}

/**
 * Returns a configuration of aws-lambda that calls only this port. Its key turns all other credential sources
 * off.
 */
export function lambdaAt(port: number) {
  const address = { host: '127.0.0.1', port, disable_https: true }
  return { ...address, function_name: 'orders', aws_region: 'eu-west-1', aws_key: 'own', aws_secret: 'hush' }
}

function removeVariables(): NodeJS.ProcessEnv {
  const variables = Object.entries(process.env).filter(([name]) => name.startsWith('AWS_'))
  for (const [name] of variables) delete process.env[name]
  return Object.fromEntries(variables)
}
