package local

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

var freePortOptions = Options{APIPort: Port{Given: true}, RaftPort: Port{Given: true}, ChainPort: Port{Given: true}}

func folderWithPorts(p ports) *dataFolder {
	return &dataFolder{path: "/somewhere", saved: savedSettings{Version: settingsVersion, Nodes: len(p.API), Ports: p}}
}

// freePorts returns free ports without reserving them, for tests that do not listen on them.
//
// A test that releases a port and chooses it again must run alone. A child process that another
// test starts at that moment keeps a copy of the closed listener until it calls exec, and the port
// seems to be in use.
func freePorts(t *testing.T, nodes int) ports {
	t.Helper()
	p, err := chooseAndRelease(t, freePortOptions, &dataFolder{isNew: true}, nodes)
	require.NoError(t, err)
	return p
}

// chooseAndRelease chooses ports and releases them.
func chooseAndRelease(t *testing.T, o Options, f *dataFolder, nodes int) (ports, error) {
	t.Helper()
	defer f.reservations.release()
	return choosePorts(t.Context(), o, f, nodes)
}

// freePorts returns free ports that are reserved until the folder is closed.
func (f *dataFolder) freePorts(t *testing.T, nodes int) ports {
	t.Helper()
	p, err := choosePorts(t.Context(), freePortOptions, f, nodes)
	require.NoError(t, err)
	return p
}

func TestPortsAreClaimedUntilTheFolderIsClosed(t *testing.T) { //nolint:paralleltest // see freePorts
	a, err := openFolder(t.TempDir())
	require.NoError(t, err)
	p := a.freePorts(t, 1)
	b, err := openFolder(t.TempDir())
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, b.close()) })
	o := freePortOptions
	o.APIPort.Number = p.API[0]
	_, err = choosePorts(t.Context(), o, b, 1)
	require.ErrorIs(t, err, ErrPort)
	require.ErrorContains(t, err, "--"+flagAPIPort)
	require.ErrorContains(t, err, "another keysteward-local")

	require.NoError(t, a.close())
	again, err := choosePorts(t.Context(), o, b, 1)
	require.NoError(t, err)
	require.Equal(t, p.API, again.API)
}

func TestFreePortsAreDistinct(t *testing.T) {
	t.Parallel()
	p := freePorts(t, 5)
	all := append(append([]int{p.Chain}, p.API...), p.Raft...)
	require.Len(t, all, 11)
	seen := map[int]bool{}
	for _, port := range all {
		require.False(t, seen[port], "port %d twice in %v", port, all)
		seen[port] = true
		require.GreaterOrEqual(t, port, pickFrom)
		require.Less(t, port, pickTo)
	}
}

func TestPortsOfAnEarlierStartAreKept(t *testing.T) { //nolint:paralleltest // see freePorts
	before := freePorts(t, 3)
	defaults := Options{
		APIPort:   Port{Number: DefaultAPIPort},
		RaftPort:  Port{Number: DefaultRaftPort},
		ChainPort: Port{Number: DefaultChainPort},
	}
	for name, o := range map[string]Options{"flags left out": defaults, "zeros given": freePortOptions} {
		p, err := chooseAndRelease(t, o, folderWithPorts(before), 3)
		require.NoError(t, err, name)
		require.Equal(t, before, p, name)
	}
}

func TestOnlyRaftPortsCannotChange(t *testing.T) { //nolint:paralleltest // see freePorts
	before := freePorts(t, 1)
	other := freePorts(t, 1)
	moved := freePortOptions
	moved.APIPort.Number = other.API[0]
	moved.ChainPort.Number = other.Chain
	p, err := chooseAndRelease(t, moved, folderWithPorts(before), 1)
	require.NoError(t, err)
	require.Equal(t, ports{API: other.API, Raft: before.Raft, Chain: other.Chain, Signer: before.Signer}, p)

	moved = freePortOptions
	moved.RaftPort.Number = other.Raft[0]
	_, err = chooseAndRelease(t, moved, folderWithPorts(before), 1)
	require.ErrorIs(t, err, ErrUsage)
	require.ErrorContains(t, err, "uses the ports")
}

func TestErrorAboutAPortInUseNamesItsFlag(t *testing.T) {
	t.Parallel()
	l, err := listen(t)
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	taken := l.Addr().(*net.TCPAddr).Port
	for flag, set := range map[string]func(*Options){
		flagAPIPort:   func(o *Options) { o.APIPort.Number = taken },
		flagRaftPort:  func(o *Options) { o.RaftPort.Number = taken },
		flagChainPort: func(o *Options) { o.ChainPort.Number = taken },
	} {
		t.Run(flag, func(t *testing.T) {
			t.Parallel()
			o := freePortOptions
			set(&o)
			_, err := chooseAndRelease(t, o, &dataFolder{isNew: true}, 1)
			require.ErrorIs(t, err, ErrPort)
			require.ErrorContains(t, err, "--"+flag)
		})
	}
}

func TestPortOfAnEarlierStartIsInUse(t *testing.T) { //nolint:paralleltest // see freePorts
	l, err := listen(t)
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	taken := l.Addr().(*net.TCPAddr).Port
	before := freePorts(t, 1)
	before.API = []int{taken}
	_, err = chooseAndRelease(t, Options{APIPort: Port{Number: DefaultAPIPort}}, folderWithPorts(before), 1)
	require.ErrorIs(t, err, ErrPort)
	require.ErrorContains(t, err, "choose another port (0: any free port)")
	// as the error suggests
	p, err := chooseAndRelease(t, freePortOptions, folderWithPorts(before), 1)
	require.NoError(t, err)
	require.NotEqual(t, taken, p.API[0])
	require.Equal(t, before.Raft, p.Raft)

	before = freePorts(t, 1)
	before.Raft = []int{taken}
	_, err = chooseAndRelease(t, freePortOptions, folderWithPorts(before), 1)
	require.ErrorIs(t, err, ErrPort)
	require.ErrorContains(t, err, "use another --dir", "there is no other port to choose")
}

func TestOverlappingPortsAreRefused(t *testing.T) { //nolint:paralleltest // see freePorts
	base := freePorts(t, 1).API[0]
	o := freePortOptions
	o.APIPort.Number = base
	o.ChainPort.Number = base
	_, err := chooseAndRelease(t, o, &dataFolder{isNew: true}, 1)
	require.ErrorIs(t, err, ErrPort)
	require.ErrorContains(t, err, "duplicate")
}

func TestInvalidOptionsAreRejected(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change   func(*Options)
		wantText string
	}{
		"no folder":         {func(o *Options) { o.Dir = "" }, "--dir"},
		"negative nodes":    {func(o *Options) { o.Nodes = -1 }, "--nodes"},
		"too many nodes":    {func(o *Options) { o.Nodes = maxNodes + 1 }, "--nodes"},
		"negative examples": {func(o *Options) { o.Examples = -1 }, "--examples"},
		"negative port":     {func(o *Options) { o.APIPort.Number = -1 }, "--api-port"},
		"port beyond all":   {func(o *Options) { o.ChainPort.Number = 65536 }, "--chain-port"},
		"no room for all":   {func(o *Options) { o.RaftPort.Number = 65530 }, "--raft-port"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := Options{Dir: "x"}
			require.NoError(t, o.check())
			c.change(&o)
			err := o.check()
			require.ErrorIs(t, err, ErrUsage)
			require.ErrorContains(t, err, c.wantText)
		})
	}
}

func listen(t *testing.T) (net.Listener, error) {
	t.Helper()
	return new(net.ListenConfig).Listen(t.Context(), "tcp", loopback+":0")
}
