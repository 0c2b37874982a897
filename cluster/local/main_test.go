package local

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/keysteward/keysteward/client/clienttest"
)

// TestMain is also the main function of child processes; their first argument selects the behavior.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-test.") {
		os.Exit(runFakeChild(os.Args[1:]))
	}
	clienttest.ClearEnvironment()
	os.Exit(m.Run())
}

func runFakeChild(args []string) int {
	switch args[0] {
	case "server": // the file next to its data folder selects the behavior
		for i, arg := range args {
			if arg == "--data-dir" {
				how, _ := os.ReadFile(filepath.Join(filepath.Dir(args[i+1]), "fake"))
				fmt.Println("fake server", strings.TrimSpace(string(how)))
				return runFakeChild(append(strings.Fields(string(how)), "polite"))
			}
		}
		return 9
	case "exit":
		code, _ := strconv.Atoi(args[1])
		fmt.Fprintln(os.Stderr, "the fake exits with", code)
		return code
	case "stubborn":
		signal.Ignore(syscall.SIGTERM)
		fmt.Println("ready")
		select {}
	case "polite":
		terminated := make(chan os.Signal, 1)
		signal.Notify(terminated, syscall.SIGTERM)
		fmt.Println("ready")
		<-terminated
		return 0
	case "environment":
		fmt.Println(strings.Join(os.Environ(), "\n"))
		return 0
	case "parent": // starts a child, prints its PID, and waits to be killed
		s := newSpawner()
		cmd := exec.Command(os.Args[0], "stubborn")
		cmd.SysProcAttr = childAttributes()
		if err := s.start(cmd); err != nil {
			return 8
		}
		fmt.Println(cmd.Process.Pid)
		select {}
	}
	return 9
}
