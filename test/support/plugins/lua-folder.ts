// Writes Lua plugins for tests.
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'

/**
 * Writes a plugin whose configuration has the string `key` and the flag `fault_tolerant`.
 * @param code  Lua that adds functions to the table `Plugin`
 * @returns the plugin's folder
 */
export async function writeLuaPlugin(dir: string, name: string, code: string): Promise<string> {
  const folder = join(dir, 'kong', 'plugins', name)
  const fields = '{ key = { type = "string" } }, { fault_tolerant = { type = "boolean" } }'
  await mkdir(folder, { recursive: true })
  await writeFile(join(folder, 'handler.lua'), `local Plugin = { PRIORITY = 1 } ${code}\nreturn Plugin`)
  await writeFile(
    join(folder, 'schema.lua'),
    `return { name = "${name}", fields = { { config = { type = "record", fields = { ${fields} } } } } }`,
  )
  return folder
}

/** A plugin that rejects the user whose name `url` returns. It loads that name in an `init_worker` timer. */
export function banList(url: string): string {
  return `local banned
    function Plugin:init_worker()
      ngx.timer.at(0, function() banned = assert(require("resty.http").new():request_uri("${url}")).body end)
    end
    function Plugin:access()
      if kong.request.get_header("user") == banned then kong.response.exit(403) end
    end`
}

/** A logger that posts `bytes` for each request, from a timer. */
export function timerLogger(url: string, bytes: number): string {
  return `local function send(_, body)
      require("resty.http").new():request_uri("${url}", { method = "POST", body = body })
    end
    function Plugin:log() ngx.timer.at(0, send, ("x"):rep(${bytes}) .. math.random()) end`
}

/** Responds with the sorted keys of the list that `configure` last received, or with `nil`. */
export const keyList = `local keys = "never configured"
  function Plugin:configure(configs)
    local found = {}
    for _, conf in ipairs(configs or {}) do
      found[#found + 1] = assert(conf.key ~= "invalid" and conf.key, "the key is invalid")
      conf.is_known = true
    end
    table.sort(found)
    keys = configs and table.concat(found, " ") or "nil"
  end
  function Plugin:access(conf)
    kong.response.exit(conf.is_known and 200 or 500, keys, { Worker = tostring(ngx.worker.id()) })
  end`
