// The commands of `deck gateway`, done by the library that does the work of decK and of Kong's Ingress Controller.
//
//	deck-engine <URL of the Admin API> sync|diff|dump <file>
//	deck-engine <URL of the Admin API> reset
//
// All commands but dump print a line for each change: a JSON list of the action, the kind, the name and any details.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/kong/go-database-reconciler/pkg/diff"
	"github.com/kong/go-database-reconciler/pkg/dump"
	"github.com/kong/go-database-reconciler/pkg/file"
	"github.com/kong/go-database-reconciler/pkg/state"
	"github.com/kong/go-database-reconciler/pkg/utils"
	"github.com/kong/go-kong/kong"
)

// This is the default of decK's --parallelism.
const requestsAtOnce = 10

var ctx = context.Background()

func main() {
	headers := strings.Fields(os.Getenv("DECK_HEADERS"))
	access := utils.KongClientConfig{Address: os.Args[1], Headers: headers, HTTPClient: utils.HTTPClient()}
	client := must(utils.GetKongClient(access))
	version := kong.VersionFromInfo(must(client.Root(ctx)))

	switch command := os.Args[2]; command {
	case "sync", "diff":
		content := must(file.GetContentFromFiles(os.Args[3:], false))
		selection := selectionOf(content)
		current := read(client, selection)
		render := file.RenderConfig{CurrentState: current, KongVersion: must(utils.ParseKongVersion(version))}
		wanted := must(state.Get(must(file.Get(ctx, content, render, selection, client))))
		solve(client, current, wanted, command == "diff")
	case "reset":
		solve(client, read(client, dump.Config{}), must(state.NewKongState()), false)
	case "dump":
		config := file.WriteConfig{Filename: os.Args[3], FileFormat: file.YAML, KongVersion: version}
		check(file.KongStateToFile(read(client, dump.Config{}), config))
	default:
		check(fmt.Errorf("unknown command %q", command))
	}
}

// A file with select_tags is about the entities with these tags alone.
func selectionOf(content *file.Content) dump.Config {
	if content.Info == nil {
		return dump.Config{}
	}
	return dump.Config{SelectorTags: content.Info.SelectorTags}
}

func read(client *kong.Client, selection dump.Config) *state.KongState {
	return must(state.Get(must(dump.Get(ctx, client, selection))))
}

func solve(client *kong.Client, current, wanted *state.KongState, isDry bool) {
	syncer := must(diff.NewSyncer(diff.SyncerOpts{
		KongClient:      client,
		CurrentState:    current,
		TargetState:     wanted,
		SilenceWarnings: true,
		CreatePrintln:   printChange,
		UpdatePrintln:   printChange,
		DeletePrintln:   printChange,
	}))
	// The changes that Solve returns can lack some, since its goroutines add them without a lock.
	_, failures, _ := syncer.Solve(ctx, requestsAtOnce, isDry, false)
	check(errors.Join(failures...))
}

func printChange(words ...any) {
	fmt.Println(string(must(json.Marshal(words))))
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
