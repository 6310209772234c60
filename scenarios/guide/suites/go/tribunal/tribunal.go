// Package tribunal starts real Kafka brokers that a test can break. Copy this file into your module.
//
//	cluster := tribunal.Start(t, "--brokers", "3", "--create", "orders:3:3")
//
// It runs the program `tribunal` of PATH, or of the environment variable TRIBUNAL, and needs only Go's standard library.
package tribunal

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// What `serve` says once clients can connect.
var ready = regexp.MustCompile(`(?m)^ready: .* bootstrap\.servers=(\S+), .*console=(http:\S+)/\n`)

// A crash is noticed after 2 s instead of 9 s, and a group's first member gets its partitions at once. Your flags come later
// and win.
var quick = []string{
	"--config=broker.session.timeout.ms=2000", "--config=broker.heartbeat.interval.ms=500",
	"--config=group.initial.rebalance.delay.ms=0",
}

// Cluster is running brokers.
type Cluster struct {
	// Bootstrap is the brokers' address for clients, Report the file with all that happens.
	Bootstrap, Report string

	t       testing.TB
	console string
	process *exec.Cmd
	stdin   io.Closer
	ended   chan struct{}
}

// Start starts brokers on free ports, with flags of `tribunal serve`. They end with the test.
func Start(t testing.TB, flags ...string) *Cluster {
	t.Helper()
	report, err := os.CreateTemp("", "tribunal-*.log")
	if err != nil {
		t.Fatal(err)
	}
	defer report.Close()
	program := cmp.Or(os.Getenv("TRIBUNAL"), "tribunal")
	arguments := slices.Concat([]string{"serve", "--console", "127.0.0.1:0"}, quick, flags)
	if !slices.Contains(flags, "--listen") {
		arguments = append(arguments, "--listen", "127.0.0.1:0")
	}
	// The brokers end with `cat`, and `cat` ends with this process, however that ends.
	process := exec.Command(program, append(arguments, "--", "cat")...)
	process.Stderr = report
	stdin, err := process.StdinPipe()
	if err == nil {
		err = process.Start()
	}
	if err != nil {
		os.Remove(report.Name())
		t.Fatalf("cannot run %s: %v; set TRIBUNAL to the path of `tribunal`", program, err)
	}
	c := &Cluster{Report: report.Name(), t: t, process: process, stdin: stdin, ended: make(chan struct{})}
	go func() {
		process.Wait()
		close(c.ended)
	}()
	for {
		if found := ready.FindStringSubmatch(c.said()); found != nil {
			c.Bootstrap, c.console = found[1], found[2]
			t.Cleanup(c.stop)
			return c
		}
		select {
		case <-c.ended:
			t.Fatal(c.failure())
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// Inject lets a fault begin: the keys of a `[[fault]]`, such as `crash = { broker = "leader:orders/0" }`.
func (c *Cluster) Inject(fault string) {
	c.t.Helper()
	c.ask("POST", "/faults", fault)
}

// Heal ends every fault. Brokers that are down start again.
func (c *Cluster) Heal() {
	c.t.Helper()
	c.ask("DELETE", "/faults", "")
}

// WaitFor waits for a condition, such as `in-sync`, `leader orders/0` or `lag billing 0`.
func (c *Cluster) WaitFor(condition string, within time.Duration) {
	c.t.Helper()
	c.ask("GET", fmt.Sprintf("/wait?until=%s&within=%dms", url.QueryEscape(condition), within.Milliseconds()), "")
}

// State returns brokers, topics, groups and faults as JSON.
func (c *Cluster) State() string {
	c.t.Helper()
	return c.ask("GET", "/state", "")
}

// stop ends the brokers. It fails the test if they broke a promise. The report stays if the test has failed.
func (c *Cluster) stop() {
	if c.t.Failed() {
		if answer, err := http.Get(c.console + "/state"); err == nil {
			defer answer.Body.Close()
			state, _ := io.ReadAll(answer.Body)
			defer c.note(state)
		}
	}
	c.stdin.Close()
	<-c.ended
	for _, line := range regexp.MustCompile(`(?m)^warning: .*`).FindAllString(c.said(), -1) {
		c.t.Log(line)
	}
	if c.process.ProcessState.ExitCode() != 0 {
		c.t.Error(c.failure())
	} else if !c.t.Failed() {
		os.Remove(c.Report)
	} else {
		c.t.Logf("report of the brokers: %s", c.Report)
	}
}

func (c *Cluster) note(state []byte) {
	if report, err := os.OpenFile(c.Report, os.O_APPEND|os.O_WRONLY, 0); err == nil {
		report.Write(state)
		report.Close()
	}
}

func (c *Cluster) ask(method, path, body string) string {
	c.t.Helper()
	request, err := http.NewRequest(method, c.console+path, strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		<-c.ended
		c.t.Fatal(c.failure())
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil {
		c.t.Fatal(err)
	}
	if response.StatusCode != http.StatusOK {
		var refusal struct{ Error string }
		json.Unmarshal(answer, &refusal)
		c.t.Fatalf("%s\nreport of the brokers: %s", refusal.Error, c.Report)
	}
	return string(answer)
}

func (c *Cluster) said() string {
	text, err := os.ReadFile(c.Report)
	if err != nil {
		c.t.Fatal(err)
	}
	return string(text)
}

func (c *Cluster) failure() string {
	lines := strings.Split(strings.TrimSpace(c.said()), "\n")
	last := strings.Join(lines[max(0, len(lines)-10):], "\n")
	return fmt.Sprintf("`tribunal serve` ended with %v:\n%s\nreport of the brokers: %s", c.process.ProcessState, last, c.Report)
}
