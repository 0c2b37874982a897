package main

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"os"
	"os/exec"
	"strconv"
	"strings"
)

// usableCores returns the numbers of the cores that this process may use.
func usableCores(ctx context.Context) (cores []string, err error) {
	//nolint:gosec // a number
	out, err := exec.CommandContext(ctx, "taskset", "--pid", strconv.Itoa(os.Getpid())).Output()
	if err != nil {
		return nil, fmt.Errorf("ask taskset for the cores: %w", err)
	}
	_, digits, _ := strings.Cut(string(out), ":")
	mask, ok := new(big.Int).SetString(strings.TrimSpace(digits), 16)
	if !ok {
		return nil, fmt.Errorf("taskset printed %q: expected a mask of cores", out)
	}
	for core := range mask.BitLen() {
		if mask.Bit(core) == 1 {
			cores = append(cores, strconv.Itoa(core))
		}
	}
	return cores, nil
}

// pinToCores restricts processes, and the children that they start later, to the given cores.
func pinToCores(ctx context.Context, processes []int, cores []string) (failures error) {
	for _, id := range processes {
		//nolint:gosec // numbers
		taskset := exec.CommandContext(ctx, "taskset", "--all-tasks", "--pid",
			"--cpu-list", strings.Join(cores, ","), strconv.Itoa(id))
		if out, err := taskset.CombinedOutput(); err != nil {
			failures = errors.Join(failures, fmt.Errorf("move process %d to the cores %v: %w: %s", id, cores, err, out))
		}
	}
	return failures
}
