return {
  name = "lua-stamp",
  fields = { { config = { type = "record", fields = { { word = { type = "string", required = true } } } } } },
}
