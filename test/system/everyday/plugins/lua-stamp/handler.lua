return {
  PRIORITY = 1,
  VERSION = "1.0.0",
  access = function(_, config)
    kong.service.request.set_header("X-Lua-Stamp", config.word)
  end,
}
