// Package tests runs Go and Rust programs against each other. .ci/go builds them, and puts the Rust
// programs on the PATH.
package tests

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

const (
	goReplica = "../bin/replica"
	goClient  = "../bin/client"
	anyPort   = "127.0.0.1:0"

	// patience limits each wait, so that a broken program fails its test instead of hanging it.
	patience = 30 * time.Second
)

// server is a process that runs until the end of its test.
type server struct {
	address string
	cmd     *exec.Cmd
	lines   chan string
}

// serve starts a program, and reads the address from its first line of output.
func serve(t *testing.T, program string, args ...string) *server {
	t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Stderr = os.Stderr
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v; run these tests with `.ci/run go`", err)
	}

	s := &server{cmd: cmd, lines: make(chan string, 1024)}
	t.Cleanup(s.kill)
	go func() {
		defer close(s.lines)
		for scanner := bufio.NewScanner(stdout); scanner.Scan(); {
			s.lines <- scanner.Text()
		}
	}()

	line := s.nextLine(t)
	_, address, found := strings.Cut(line, "serving on ")
	if !found {
		t.Fatalf("%s printed %q instead of its address", program, line)
	}
	s.address = address
	return s
}

func (s *server) kill() {
	// Both fail if the process has already ended.
	_ = s.cmd.Process.Kill()
	_ = s.cmd.Wait()
}

func (s *server) nextLine(t *testing.T) string {
	t.Helper()
	select {
	case line, isOpen := <-s.lines:
		if !isOpen {
			t.Fatalf("%s has exited", s.cmd)
		}
		return line
	case <-time.After(patience):
		t.Fatalf("%s printed nothing", s.cmd)
		return ""
	}
}

func (s *server) expectLine(t *testing.T, want string) {
	t.Helper()
	if got := s.nextLine(t); got != want {
		t.Fatalf("the server printed %q, want %q", got, want)
	}
}

// outcome is the result of a program that has ended.
type outcome struct {
	output string
	err    error
}

// run runs a program with the given standard input.
func run(t *testing.T, input string, program string, args ...string) outcome {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()

	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stdin = strings.NewReader(input)
	output, err := cmd.CombinedOutput()
	return outcome{output: string(output), err: err}
}

func (o outcome) expectSuccess(t *testing.T, want string) {
	t.Helper()
	if o.err != nil || !strings.Contains(o.output, want) {
		t.Fatalf("got %q (error: %v), want a success with %q", o.output, o.err, want)
	}
}

func (o outcome) expectFailure(t *testing.T, want string) {
	t.Helper()
	if o.err == nil || !strings.Contains(o.output, want) {
		t.Fatalf("got %q (error: %v), want a failure with %q", o.output, o.err, want)
	}
}
