// Package tribunal starts Kafka brokers for tests, with fault injection. This file also works alone, copied into your module.
//
//	cluster := tribunal.Start(t, "--brokers", "3", "--create", "orders:3:3")
//
// Environment: TRIBUNAL names the binary (default: tribunal on PATH), TRIBUNAL_TIMEOUT limits each wait (seconds), and
// TRIBUNAL_CONSOLE attaches to a running cluster. TRIBUNAL_WORLD is the default for `--world`, such as `processes` or `kafka:4.1.1`.
package tribunal

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// `serve` prints this line once clients can connect.
var ready = regexp.MustCompile(`(?m)^ready: .* bootstrap\.servers=(\S+), (?:schema\.registry\.url=(\S+), )?.*console=(http:[^\s,]+).*\n`)

// Cluster is a set of running brokers.
type Cluster struct {
	// Bootstrap is the brokers' addresses, separated by commas.
	Bootstrap string
	// Registry is the schema registry's URL, or empty if there is none.
	Registry string
	// Report is the log of faults and violations. It is empty for an attached cluster.
	Report string

	t       testing.TB
	timeout time.Duration
	console *url.URL
	process *exec.Cmd
	stdin   io.WriteCloser
	ended   chan struct{}
}

// Start starts brokers on free ports, with flags of `tribunal serve`. They stop with the test.
func Start(t testing.TB, flags ...string) *Cluster {
	t.Helper()
	timeout := "120"
	if strings.HasPrefix(world(flags), "kafka") {
		// The first start of a Kafka release downloads it.
		timeout = "600"
	}
	timeout = cmp.Or(os.Getenv("TRIBUNAL_TIMEOUT"), timeout)
	seconds, err := strconv.Atoi(timeout)
	if err != nil || seconds < 1 || seconds > 999999 {
		t.Fatalf("TRIBUNAL_TIMEOUT is `%s`; set it to whole seconds from 1 to 999999", timeout)
	}
	c := &Cluster{t: t, timeout: time.Duration(seconds) * time.Second}
	if console := os.Getenv("TRIBUNAL_CONSOLE"); console != "" {
		err = c.attach(console, flags)
	} else {
		err = c.spawn(flags)
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Inject injects a fault, given as the keys of a `[[fault]]`: `crash = { broker = "leader:orders/0" }`.
func (c *Cluster) Inject(fault string) {
	c.t.Helper()
	c.must(c.ask("POST", "/faults", fault, 0))
}

// Heal ends every fault. Brokers that are down start again.
func (c *Cluster) Heal() {
	c.t.Helper()
	c.must(c.ask("DELETE", "/faults", "", 0))
}

// WaitFor waits for a condition, such as `in-sync`, `leader orders/0` or `lag billing 0`.
func (c *Cluster) WaitFor(condition string, within time.Duration) {
	c.t.Helper()
	path := fmt.Sprintf("/wait?until=%s&within=%dms", url.QueryEscape(condition), within.Milliseconds())
	c.must(c.ask("GET", path, "", max(0, within)))
}

// State returns brokers, topics, groups and faults as JSON.
func (c *Cluster) State() string {
	c.t.Helper()
	return c.must(c.ask("GET", "/state", "", 0))
}

func (c *Cluster) attach(console string, flags []string) (err error) {
	c.Bootstrap, c.Registry = os.Getenv("TRIBUNAL_BOOTSTRAP"), os.Getenv("SCHEMA_REGISTRY_URL")
	c.console, err = url.Parse(console)
	if err != nil || c.console.Scheme != "http" || c.Bootstrap == "" {
		return errors.New("to attach, set TRIBUNAL_CONSOLE to http://HOST:PORT/ and TRIBUNAL_BOOTSTRAP to the brokers")
	}
	// A nil slice would be encoded as null.
	body, err := json.Marshal(append([]string{}, flags...))
	if err == nil {
		_, err = c.ask("POST", "/attach", string(body), 0)
	}
	return err
}

func (c *Cluster) spawn(flags []string) error {
	report, err := os.CreateTemp("", "tribunal-*.log")
	if err != nil {
		return err
	}
	defer report.Close()
	program := cmp.Or(os.Getenv("TRIBUNAL"), "tribunal")
	arguments := []string{"serve"}
	for _, option := range [][2]string{{"--console", "127.0.0.1:0"}, {"--listen", "127.0.0.1:0"}, {"--world", world(flags)}} {
		name, value := option[0], option[1]
		if value != "" && !slices.ContainsFunc(flags, func(flag string) bool { return strings.HasPrefix(flag+"=", name+"=") }) {
			arguments = append(arguments, name+"="+value)
		}
	}
	// The brokers end with `read`: at a line of input, or with this process, however that ends.
	c.process = exec.Command(program, slices.Concat(arguments, flags, []string{"--", "sh", "-c", "read -r line || true"})...)
	c.process.Stderr = report
	if c.stdin, err = c.process.StdinPipe(); err == nil {
		err = c.process.Start()
	}
	if err != nil {
		os.Remove(report.Name())
		return fmt.Errorf("cannot run %s: %w; set TRIBUNAL to the path of `tribunal`", program, err)
	}
	c.Report, c.ended = report.Name(), make(chan struct{})
	go func() {
		c.process.Wait()
		close(c.ended)
	}()
	for deadline := time.Now().Add(c.timeout); time.Now().Before(deadline); {
		if found := ready.FindStringSubmatch(c.log()); found != nil {
			c.Bootstrap, c.Registry = found[1], found[2]
			if c.console, err = url.Parse(found[3]); err == nil {
				c.t.Cleanup(c.stop)
			}
			return err
		}
		if c.exits(10 * time.Millisecond) {
			return c.exitError()
		}
	}
	return c.kill("start")
}

// world returns the value of `--world`, or else of TRIBUNAL_WORLD. It is empty for brokers in one process.
func world(flags []string) string {
	if found := regexp.MustCompile(`(?:^| )--world[ =](\S*)`).FindStringSubmatch(strings.Join(flags, " ")); found != nil {
		return found[1]
	}
	return os.Getenv("TRIBUNAL_WORLD")
}

// stop stops the brokers. It fails the test if they violated a property, and keeps the report if the test failed.
func (c *Cluster) stop() {
	if c.t.Failed() {
		if state, err := c.ask("GET", "/state", "", 0); err == nil {
			defer c.appendToReport(state)
		}
	}
	// Closing the pipe is not enough while a forked child has it open.
	_, _ = io.WriteString(c.stdin, "\n")
	c.stdin.Close()
	if !c.exits(c.timeout) {
		c.t.Error(c.kill("stop"))
		return
	}
	for _, line := range regexp.MustCompile(`(?m)^warning: .*`).FindAllString(c.log(), -1) {
		c.t.Log(line)
	}
	if c.process.ProcessState.ExitCode() != 0 {
		c.t.Error(c.exitError())
	} else if !c.t.Failed() {
		os.Remove(c.Report)
	} else {
		c.t.Logf("report of the brokers: %s", c.Report)
	}
}

func (c *Cluster) appendToReport(state string) {
	if report, err := os.OpenFile(c.Report, os.O_APPEND|os.O_WRONLY, 0); err == nil {
		report.WriteString(state)
		report.Close()
	}
}

// ask sends a request to the console, which may hold it for the duration wait.
func (c *Cluster) ask(method, path, body string, wait time.Duration) (string, error) {
	request, err := http.NewRequest(method, "http://"+c.console.Host+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	if token := c.console.Query().Get("token"); token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	client := http.Client{Timeout: c.timeout + wait, Transport: &http.Transport{DisableKeepAlives: true}}
	var text []byte
	response, err := client.Do(request)
	if err == nil {
		defer response.Body.Close()
		text, err = io.ReadAll(response.Body)
	}
	if err != nil {
		// If the brokers are exiting, their log explains more than the socket error.
		if c.process != nil && c.exits(2*time.Second) {
			return "", c.exitError()
		}
		return "", c.errorf("no response from the console at %s to %s %s: %w", c.console.Host, method, path, err)
	}
	var result struct{ Error string }
	if json.Unmarshal(text, &result) != nil || response.StatusCode != http.StatusOK {
		return "", c.errorf("%s", cmp.Or(result.Error, fmt.Sprintf("HTTP %d: %s", response.StatusCode, text)))
	}
	return string(text), nil
}

func (c *Cluster) must(text string, err error) string {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
	return text
}

func (c *Cluster) exits(within time.Duration) bool {
	select {
	case <-c.ended:
		return true
	case <-time.After(within):
		return false
	}
}

func (c *Cluster) log() string {
	text, err := os.ReadFile(c.Report)
	return c.must(string(text), err)
}

func (c *Cluster) kill(action string) error {
	c.process.Process.Kill()
	return c.failure(fmt.Sprintf("did not %s within %.0f s (TRIBUNAL_TIMEOUT)", action, c.timeout.Seconds()))
}

func (c *Cluster) exitError() error {
	return c.failure(fmt.Sprintf("ended with %v", c.process.ProcessState))
}

func (c *Cluster) failure(what string) error {
	lines := strings.Split(strings.TrimSpace(c.log()), "\n")
	return c.errorf("`tribunal serve` %s:\n%s", what, strings.Join(lines[max(0, len(lines)-10):], "\n"))
}

func (c *Cluster) errorf(format string, arguments ...any) error {
	err := fmt.Errorf(format, arguments...)
	if c.Report == "" {
		return err
	}
	return fmt.Errorf("%w\nreport of the brokers: %s", err, c.Report)
}
