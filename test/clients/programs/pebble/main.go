// Runs pebble, the ACME server that Let's Encrypt makes for tests, with a name server that resolves all names to
// 127.0.0.1. Both listen on free ports of loopback.
//
//	pebble <port of challenges> <certificate file> <key file> <seconds that certificates last> [<key id> <HMAC key>]...
//
// It prints one line of JSON with its URLs. With a key id, accounts need an external binding.
package main

import (
	"encoding/json"
	"log"
	"net"
	"net/http"
	"os"
	"strconv"

	"github.com/letsencrypt/pebble/v2/ca"
	"github.com/letsencrypt/pebble/v2/db"
	"github.com/letsencrypt/pebble/v2/va"
	"github.com/letsencrypt/pebble/v2/wfe"
	"github.com/miekg/dns"
)

const alternateRoots = 1

func main() {
	logger := log.New(os.Stderr, "", 0)
	store := db.NewMemoryStore()
	needsBinding := len(os.Args) > 5
	for i := 5; i < len(os.Args); i += 2 {
		check(store.AddExternalAccountKeyByID(os.Args[i], os.Args[i+1]))
	}
	profiles := map[string]ca.Profile{"default": {ValidityPeriod: uint64(must(strconv.Atoi(os.Args[4])))}}
	authority := ca.New(logger, store, "", "ecdsa", alternateRoots, 1, profiles)
	validator := va.New(logger, must(strconv.Atoi(os.Args[1])), 0, true, serveNames(), store)
	front := wfe.New(logger, store, validator, authority, []string{"pebble.test"}, true, needsBinding, 0, 0)
	check(json.NewEncoder(os.Stdout).Encode(map[string]string{
		"directory":  serve(front.Handler()) + wfe.DirectoryPath,
		"management": serve(front.ManagementHandler()),
	}))
	select {}
}

func serve(handler http.Handler) string {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	go func() { check(http.ServeTLS(listener, handler, os.Args[2], os.Args[3])) }()
	return "https://" + listener.Addr().String()
}

func serveNames() string {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	go func() { check(dns.ActivateAndServe(listener, nil, dns.HandlerFunc(answer))) }()
	return listener.Addr().String()
}

func answer(writer dns.ResponseWriter, request *dns.Msg) {
	reply := new(dns.Msg).SetReply(request)
	if question := request.Question[0]; question.Qtype == dns.TypeA {
		reply.Answer = []dns.RR{must(dns.NewRR(question.Name + " A 127.0.0.1"))}
	}
	writer.WriteMsg(reply)
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
