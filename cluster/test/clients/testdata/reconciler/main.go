// Command reconciler follows the assignments, and keeps a number of pods supplied with keys:
// reconciler TOKEN-FILE CA-FILE URL...
//
// Each line of its input is the wanted number of pods. Its output has a line for each event, request
// and trouble. Whenever it has nothing to do, it prints "idle" and the pods that have keys.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
)

const deadline = 2 * time.Second

var out = log.New(os.Stdout, "", 0)

type printingTransport struct{ next http.RoundTripper }

func (p printingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	out.Println("request", r.Method, r.URL)
	return p.next.RoundTrip(r)
}

func main() {
	c, err := client.New(client.Config{
		Servers:       os.Args[3:],
		CAFile:        os.Args[2],
		TokenFunc:     func(context.Context) (client.Token, error) { return client.ReadToken(os.Args[1]) },
		WrapTransport: func(next http.RoundTripper) http.RoundTripper { return printingTransport{next} },
		Trouble:       func(err error) { out.Printf("trouble %q", err) },
	})
	if err != nil {
		log.Fatal(err)
	}
	events := make(chan wire.Event, 10_000)
	go func() { log.Fatal(c.Follow(context.Background(), func(e wire.Event) { events <- e })) }()
	(&reconciler{client: c}).run(events, readNumbers())
}

func readNumbers() <-chan int {
	numbers := make(chan int)
	go func() {
		defer close(numbers)
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			n, _ := strconv.Atoi(lines.Text())
			numbers <- n
		}
	}()
	return numbers
}

type reconciler struct {
	client *client.Client
	wanted int
	// holders are the pods that had keys at the last read.
	holders []string
}

func (r *reconciler) run(events <-chan wire.Event, numbers <-chan int) {
	due := false
	for {
		select {
		case e := <-events:
			out.Println("event", e.Seq, e.Action)
			due = due || !e.Unchanged
		case n, open := <-numbers:
			if !open {
				return
			}
			r.wanted = n
			due = true
		}
		if len(events) > 0 {
			continue
		}
		for due {
			err := r.reconcile()
			due = err != nil
			if due {
				out.Printf("failed %.200q", err)
				time.Sleep(100 * time.Millisecond)
			}
		}
		out.Println("idle", strings.Join(r.holders, " "))
	}
}

// reconcile allocates for the pods without keys. It always downloads the first pod's keys, as a
// controller does that keeps a Secret up to date. That causes an event.
func (r *reconciler) reconcile() error {
	ctx, cancel := context.WithTimeout(context.Background(), deadline)
	defer cancel()
	list, err := r.client.Assignments(ctx, wire.ConsistencyLinearizable)
	if err != nil {
		return err
	}
	r.holders = nil
	for _, a := range list.Assignments {
		r.holders = append(r.holders, a.Pod)
	}
	failures := make([]error, r.wanted)
	var allocating sync.WaitGroup
	for i := range r.wanted {
		if pod := fmt.Sprintf("pod-%d", i); i == 0 || !slices.Contains(r.holders, pod) {
			allocating.Go(func() { failures[i] = r.allocate(pod) })
		}
	}
	allocating.Wait()
	return errors.Join(failures...)
}

func (r *reconciler) allocate(pod string) error {
	ctx, cancel := context.WithTimeout(context.Background(), deadline)
	defer cancel()
	options := client.AllocateOptions{Namespace: "staking", Pod: pod, PodUID: "uid-" + pod, Keys: 1}
	set, err := r.client.AllocateKeys(ctx, options, nil)
	if err != nil {
		return err
	}
	set.Zero()
	return nil
}
