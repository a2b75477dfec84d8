// Sends one body on a connection of its own.
import { request } from 'node:http'
import type { Body } from '../../support/base/large-bodies.ts'

/** Returns the status, or the error of the connection. */
export function post(url: string, { type, bytes }: Body): Promise<string> {
  return new Promise((resolve) => {
    const headers = { 'Content-Type': type, 'Content-Length': bytes.length }
    request(url, { method: 'POST', headers, agent: false }, (response) =>
      response
        .resume()
        .on('error', (error) => resolve(error.message))
        .on('end', () => resolve(String(response.statusCode))),
    )
      .on('error', (error) => resolve(error.message))
      .end(bytes)
  })
}
