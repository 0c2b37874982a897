package local

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"syscall"
)

// ErrPort means that a required port is in use. Nothing was started.
var ErrPort = errors.New("port is in use")

const loopback = "127.0.0.1"

// Free ports are chosen below the range that the kernel uses for outgoing connections, so that they
// are still free at the next start.
const (
	pickFrom = 20000
	pickTo   = 32000
)

// ports are the TCP ports of a local cluster. Each list has one port for each node.
type ports struct {
	API   []int `json:"api"`
	Raft  []int `json:"raft"`
	Chain int   `json:"chain"`
	// Signer has the ports of the remote signers. Any free ports are used for them. The field is
	// missing in folders that earlier versions created.
	Signer []int `json:"signer,omitempty"`
}

func (p ports) matchNodeCount(nodes int) bool { return len(p.API) == nodes && len(p.Raft) == nodes }

// choosePorts selects the ports of the nodes and the chain. Each port flag has three cases:
//
//   - A value other than 0 is used as given.
//   - With the value 0, the ports of the previous start are reused if they are free. Otherwise any
//     free ports are picked.
//   - Without the flag, the ports of the previous start are reused. A new data folder gets the
//     default ports. If they are in use, --quickstart picks free ones.
//
// Raft ports cannot change after the first start, because the cluster's configuration contains
// them. The returned ports are free, and stay reserved until the folder is closed.
func choosePorts(ctx context.Context, o Options, f *dataFolder, nodes int) (ports, error) {
	var before ports
	if !f.isNew {
		before = f.saved.Ports
	}
	c := portChooser{reservations: &f.reservations, flexible: o.quickstart}
	var p ports
	var err error
	p.Raft, err = c.choose(ctx, flagRaftPort, o.RaftPort, before.Raft, nodes)
	if err != nil {
		return p, err
	}
	if !f.isNew && !slices.Equal(p.Raft, before.Raft) {
		return p, fmt.Errorf(
			"%w: --%s %d: the cluster in %s uses the ports %d to %d: omit the flag, or use another --dir",
			ErrUsage, flagRaftPort, o.RaftPort.Number, f.path, before.Raft[0], before.Raft[nodes-1])
	}
	p.API, err = c.choose(ctx, flagAPIPort, o.APIPort, before.API, nodes)
	if err != nil {
		return p, err
	}
	var chainBefore []int
	if before.Chain != 0 {
		chainBefore = []int{before.Chain}
	}
	chain, err := c.choose(ctx, flagChainPort, o.ChainPort, chainBefore, 1)
	if err != nil {
		return p, err
	}
	p.Chain = chain[0]
	p.Signer, err = c.choose(ctx, "signer port", Port{Given: true}, before.Signer, nodes)
	return p, err
}

// portChooser selects free ports, and never returns the same port twice.
type portChooser struct {
	chosen       []int
	reservations *portReservations
	// flexible allows picking free ports if the default ports, or the ports of the previous start,
	// are in use.
	flexible bool
}

func (c *portChooser) choose(ctx context.Context, flag string, wanted Port, before []int, count int) ([]int, error) {
	list := before
	remembered := len(before) > 0 && (!wanted.Given || wanted.Number == 0)
	switch {
	case remembered: // Try the ports of the previous start.
	case wanted.Number == 0:
		return c.pickFree(ctx, flag, count)
	default:
		list = make([]int, count)
		for i := range list {
			list[i] = wanted.Number + i
		}
	}
	for _, port := range list {
		err := c.reserve(ctx, port)
		switch {
		case err == nil:
		case remembered && flag == flagRaftPort:
			return nil, fmt.Errorf(
				"--%s: %w; an existing cluster cannot change its ports: "+
					"stop the program that uses the port, or use another --dir",
				flag, err)
		case remembered && wanted.Given, c.flexible && !wanted.Given:
			return c.pickFree(ctx, flag, count)
		default:
			return nil, fmt.Errorf("--%s: %w; %s", flag, err, otherPortAdvice)
		}
	}
	return list, nil
}

const otherPortAdvice = "choose another port (0: any free port)"

func (c *portChooser) pickFree(ctx context.Context, flag string, count int) ([]int, error) {
	var list []int
	for range 1000 {
		port := pickFrom + rand.IntN(pickTo-pickFrom) //nolint:gosec // not a secret
		if c.reserve(ctx, port) == nil {
			list = append(list, port)
		}
		if len(list) == count {
			return list, nil
		}
	}
	return nil, fmt.Errorf("--%s: found no free ports from %d to %d: %w", flag, pickFrom, pickTo, ErrPort)
}

func (c *portChooser) reserve(ctx context.Context, port int) error {
	if slices.Contains(c.chosen, port) {
		return fmt.Errorf("%w: duplicate port %d", ErrPort, port)
	}
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", loopbackAddress(port))
	if err != nil {
		return fmt.Errorf("%w: %w", ErrPort, err)
	}
	defer func() { _ = l.Close() }()
	if err := c.reservations.reserve(ctx, port); err != nil {
		return err
	}
	c.chosen = append(c.chosen, port)
	return nil
}

// portReservations keeps other launchers from choosing this launcher's ports. It does so by
// listening on the same port numbers at reservationHost. This protects a port while no node listens
// on it, such as before the node starts or after it was killed.
type portReservations []net.Listener

// reservationHost is a loopback address that is used only to reserve ports.
const reservationHost = "127.75.83.1"

// reserve reserves a port. It fails if another launcher has reserved it.
func (c *portReservations) reserve(ctx context.Context, port int) error {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort(reservationHost, strconv.Itoa(port)))
	switch {
	case err == nil:
		*c = append(*c, l)
	case errors.Is(err, syscall.EADDRINUSE):
		return fmt.Errorf("%w: reserved by another keysteward-local: %w", ErrPort, err)
	}
	// Other errors are ignored: on a system that cannot listen on reservationHost, ports are not
	// reserved.
	return nil
}

func (c *portReservations) release() {
	for _, l := range *c {
		_ = l.Close()
	}
	*c = nil
}

func loopbackAddress(port int) string { return net.JoinHostPort(loopback, strconv.Itoa(port)) }
