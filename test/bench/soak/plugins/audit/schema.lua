return { name = "audit", fields = { { config = { type = "record", fields = {} } } } }
