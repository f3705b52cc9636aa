package testkit

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Most tests wait for a lease, so more of them run at once than there are cores.
const defaultParallel = "64"

// variables holds what the fixture has printed. It does not change once the tests run.
var variables = map[string]string{}

// RunWithNodes runs the tests of a package with private nodes and a faulty proxy, and returns the exit status.
func RunWithNodes(m *testing.M) int { return run(m) }

// RunWithProgram is for tests that start their own nodes. It only sets HAPAX_PROGRAM.
func RunWithProgram(m *testing.M) int { return run(m, "program") }

// Env returns a variable of the fixture, and never one that the tests have inherited.
func Env(t *testing.T, name string) string {
	t.Helper()
	value := variables[name]
	if value == "" {
		t.Fatalf("there is no %s: TestMain must call testkit.RunWithNodes", name)
	}
	return value
}

func run(m *testing.M, args ...string) int {
	stop, err := startFixture(args)
	if err != nil {
		fmt.Fprintln(os.Stderr, "cannot start the nodes for the tests:", err)
		return 1
	}

	replaceEnvironment()
	flag.Set("test.parallel", defaultParallel) // Run parses the command line, which overrides this.
	status := m.Run()

	if err := stop(); err != nil {
		fmt.Fprintln(os.Stderr, "cannot stop the nodes of the tests:", err)
		return 1
	}
	return status
}

// startFixture runs src/sdk/fixture.py, which serves until its input ends.
func startFixture(args []string) (stop func() error, err error) {
	script, err := besideModule("fixture.py")
	if err != nil {
		return nil, err
	}
	cmd := exec.Command("python3", append([]string{script}, args...)...)
	cmd.Stderr = os.Stderr
	input, inErr := cmd.StdinPipe()
	output, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		return nil, err
	}
	stop = func() error { return errors.Join(input.Close(), cmd.Wait()) }

	for lines := bufio.NewScanner(output); lines.Scan(); {
		if lines.Text() == "" {
			return stop, nil
		}
		name, value, _ := strings.Cut(lines.Text(), "=")
		variables[name] = value
	}
	if err := stop(); err != nil {
		return nil, err
	}
	return nil, io.ErrUnexpectedEOF
}

// replaceEnvironment points default clients and child processes at the fixture, away from the user's own cluster.
func replaceEnvironment() {
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "HAPAX_") {
			os.Unsetenv(name)
		}
	}
	for name, value := range variables {
		os.Setenv(name, value)
	}
}

// besideModule returns the path of a file beside the module's directory.
func besideModule(name string) (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(filepath.Dir(dir), name)); err == nil {
			return filepath.Join(filepath.Dir(dir), name), nil
		}
	}
	return "", errors.New("the tests must run in a checkout")
}
