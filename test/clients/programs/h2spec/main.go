// Runs single cases of h2spec, the conformance test of HTTP/2 servers.
//
//	h2spec list
//	h2spec <URL> <id of a case>...
//
// Both print a line for each case: a JSON list of the id, the description and the fault, which is "" without one.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/summerwind/h2spec/config"
	"github.com/summerwind/h2spec/generic"
	"github.com/summerwind/h2spec/hpack"
	"github.com/summerwind/h2spec/http2"
	"github.com/summerwind/h2spec/spec"
)

// This is the default of h2spec's --max-header-length.
const headerBytesMax = 4000

// Only a case that fails waits this long for a frame.
const timeout = 15 * time.Second

type testCase struct {
	*spec.TestCase
	id string
}

func main() {
	for _, test := range casesOf(generic.Spec(), http2.Spec(), hpack.Spec()) {
		if os.Args[1] == "list" {
			report(test, "")
		} else if slices.Contains(os.Args[2:], test.id) {
			report(test, faultOf(test, configOf(must(url.Parse(os.Args[1])))))
		}
	}
}

func casesOf(groups ...*spec.TestGroup) (cases []testCase) {
	for _, group := range groups {
		for i, test := range group.Tests {
			cases = append(cases, testCase{test, fmt.Sprintf("%s/%d", group.ID(), i+1)})
		}
		cases = append(cases, casesOf(group.Groups...)...)
	}
	return cases
}

func configOf(target *url.URL) *config.Config {
	return &config.Config{
		Host:         target.Hostname(),
		Port:         must(strconv.Atoi(target.Port())),
		Path:         target.Path,
		TLS:          target.Scheme == "https",
		Insecure:     true,
		Timeout:      timeout,
		MaxHeaderLen: headerBytesMax,
	}
}

func faultOf(test testCase, settings *config.Config) string {
	connection := must(spec.Dial(settings))
	defer connection.Close()
	if err := test.Run(settings, connection); err != nil && !isExpectedReset(err) {
		return err.Error()
	}
	return ""
}

// h2spec means to count a reset as a closed connection, but does not recognize the error of today's Go.
func isExpectedReset(err error) bool {
	var fault *spec.TestError
	return errors.As(err, &fault) &&
		slices.Contains(fault.Expected, spec.ExpectedConnectionClosed) &&
		strings.HasSuffix(fault.Actual, "connection reset by peer")
}

func report(test testCase, fault string) {
	fmt.Println(string(must(json.Marshal([]string{test.id, test.Desc, fault}))))
}

func must[T any](value T, err error) T {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	return value
}
