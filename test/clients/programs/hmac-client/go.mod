module troop.test/hmac-client

go 1.24.6
