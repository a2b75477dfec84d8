import { expect } from 'chai'
import { findWarnings } from '../../../../src/model/checks/warnings.ts'
import { text } from '../../../../src/model/fields.ts'
import { warnOfLua } from '../../../../src/plugins/lua/check/source-check.ts'

describe('the check of a snippet', () => {
  const findings: [source: string, finding: string][] = [
    ['pcall(require, "resty.openidc")', 'Troop does not support the module resty.openidc'],
    ['ngx.ctx.balancer_data.port = 1', 'Troop does not support ngx.ctx.balancer_data'],
    [
      'local ctx = ngx.ctx; return ctx.KONG_PROXY_LATENCY',
      'Troop does not support ngx.ctx.KONG_PROXY_LATENCY before the log phase',
    ],
    ['return ngx.ctx.router_matches.host', 'Troop does not support ngx.ctx.router_matches.host'],
    ['return ngx.ctx.delayed_response', 'Troop does not support ngx.ctx.delayed_response'],
    ['ngx.ctx.buffered_proxying = true', 'Troop ignores an assignment to ngx.ctx.buffered_proxying'],
    ['ngx.ctx.service.host = "a"', 'Troop ignores an assignment to ngx.ctx.service.host'],
    ['function kong.client.get_ip() end', 'do not call a replacement for kong.client.get_ip'],
    ['local find = ngx.re.find; find("a", "(?=a)")', 'ngx.re cannot run "(?=a)"'],
    ['ngx.re.gsub("a", [[(a)\\1]], "b")', 'ngx.re cannot run "(a)\\1"'],
    ['ngx.re.sub("a", "a", "b", "x")', 'ngx.re has no option "x"'],
    ['return ngx.config.nginx_version', 'Troop does not support ngx.config.nginx_version'],
    ['return os.getenv("A")', 'only installed plugins'],
    ['kong.log.error("a")', 'and neither does Kong 3'],
  ]
  for (const [source, finding] of findings)
    it(`reports ${source}`, () => {
      expect(warnOfLua(source)).to.contain(finding)
    })

  it('accepts patterns that run, modules that Kong lacks too, and members that the code sets itself', () => {
    const source = `ngx.re.gsub("a", "\\\\d+\\\\.", "x", "jo"); pcall(require, "mine"); pcall(require, "kong.tools.gzip")
      kong.ctx.shared.a, ngx.ctx.route_name = ngx.ctx.router_matches.uri_captures; kong.log.inspect.off()
      ngx.ctx.workspace = 1; return ngx.ctx.workspace, ngx.ctx.workspaces, kong.ctx.shared.proxy_cache_hit`
    expect(warnOfLua(source)).to.equal(undefined)
  })

  it('still runs if the code contains a vault reference', () => {
    const fields = { code: text({ warn: (source: string) => warnOfLua(source) }) }
    const code = 'kong.vault.get("{vault://env/a}")'
    expect(findWarnings(fields, { code }, 0)).to.deep.equal([])
    expect(findWarnings(fields, { code: `${code} os.getenv("A")` }, 0)[0]?.message).to.include('os.getenv')
  })
})
