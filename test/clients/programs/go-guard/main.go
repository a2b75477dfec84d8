// A guard on Kong's PDK for Go. The guards in Python and JavaScript behave alike.
package main

import (
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/Kong/go-pdk"
	"github.com/Kong/go-pdk/server"
)

type Config struct {
	Key string `json:"key"`
}

func (config Config) Access(kong *pdk.PDK) {
	key, _ := kong.Request.GetHeader("x-key")
	task, _ := kong.Request.GetHeader("x-task")
	switch task {
	case "hang":
		fmt.Println("go-guard hangs")
		time.Sleep(time.Hour)
	case "memory":
		kong.Node.GetMemoryStats()
	case "captures":
		unnamed, _, _ := kong.Request.GetUriCaptures()
		kong.Response.Exit(201, fmt.Appendf(nil, "%s", unnamed), nil)
		return
	case "variable":
		name, _ := kong.Request.GetHeader("x-name")
		value, _ := kong.Nginx.GetVar(name)
		kong.Response.Exit(201, []byte(value), nil)
		return
	case "wait":
		kong.Request.GetHeaders(100)
		kong.Router.GetService()
		// The test answers this call when its write has returned.
		gate, _ := kong.Request.GetHeader("x-gate")
		http.Get(gate)
	case "raise":
		panic("as asked")
	case "echo":
		body, _ := kong.Request.GetRawBody()
		version, _ := kong.Nginx.GetTLS1VersionStr()
		route, _ := kong.Router.GetRoute()
		kong.Response.Exit(201, body, map[string][]string{"x-seen": {route.Name + " " + version}})
		return
	}
	if key != config.Key {
		kong.Response.Exit(401, []byte("no key"), nil)
		return
	}
	kong.ServiceRequest.SetHeader("x-pid", fmt.Sprint(os.Getpid()))
}

func main() {
	server.StartServer(func() interface{} { return &Config{} }, "1.0", 1000)
}
