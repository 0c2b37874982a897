package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"
)

// clientProcessArg makes this program a validator client that reads its duties from standard input.
const clientProcessArg = "client-process"

type clientDuty struct {
	Pubkey  string        `json:"pubkey"`
	Proxy   string        `json:"proxy"`
	Message []byte        `json:"message"`
	Due     time.Duration `json:"due"`
}

type clientResult struct {
	Latencies []time.Duration `json:"latencies"`
	Missed    int             `json:"missed"`
}

// attestInOwnProcess is [signerConns.attest] for duties that run during a flood of requests. In the
// process that sends the flood, a goroutine can wait for seconds before it may write its request or
// read the answer, and that wait would count toward the signer's latency.
func attestInOwnProcess(ctx context.Context, list []duty) (result clientResult, err error) {
	self, err := os.Executable()
	if err != nil {
		return result, fmt.Errorf("find this program: %w", err)
	}
	duties := make([]clientDuty, len(list))
	for i, d := range list {
		duties[i] = clientDuty{Pubkey: d.pubkey, Proxy: d.proxy, Message: d.message, Due: d.due}
	}
	input, err := json.Marshal(duties)
	if err != nil {
		return result, err
	}
	process := exec.CommandContext(ctx, self, clientProcessArg) //nolint:gosec // this program
	process.Stdin = bytes.NewReader(input)
	process.Stderr = os.Stderr
	output, err := process.Output()
	if err != nil {
		return result, fmt.Errorf("run a validator client: %w", err)
	}
	err = json.Unmarshal(output, &result)
	return result, err
}

func runClientProcess(ctx context.Context, in io.Reader, out io.Writer) error {
	var duties []clientDuty
	if err := json.NewDecoder(in).Decode(&duties); err != nil {
		return fmt.Errorf("read the duties: %w", err)
	}
	list := make([]duty, len(duties))
	for i, d := range duties {
		list[i] = duty{validatorKey: validatorKey{pubkey: d.Pubkey, proxy: d.Proxy}, message: d.Message, due: d.Due}
	}
	latencies, missed, failure := new(signerConns).attest(ctx, list)
	if failure != nil {
		logProgress("  the first missed duty: " + failure.Error())
	}
	return json.NewEncoder(out).Encode(clientResult{Latencies: latencies, Missed: missed})
}
