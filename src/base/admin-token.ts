// Parses an admin token from the settings: `token`, or `name:token`.

export interface AdminToken {
  /** A word or an e-mail address. The history records it as the author. */
  readonly name: string | undefined
  readonly secret: string
}

/** A colon that follows anything but a name is a part of the secret. */
export function parseAdminToken(text: string): AdminToken {
  const [, name, secret = text] = /^([\w.-]+|\w[\w.+'-]*@[\w-]+(?:\.[\w-]+)+):(.+)$/.exec(text) ?? []
  return { name, secret }
}
