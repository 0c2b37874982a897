package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/node/sleep"
)

// Controller is a control loop that runs on the leader only: it reads the state, observes
// the outside world, acts, and proposes what it observed. It should return soon after its
// context ends, but must be correct even if the process is paused at any instruction and
// continues while another node leads.
type Controller interface {
	// Name returns the controller's name in audit records and in the log.
	Name() string
	// Run works until the context ends. After an error, Run is called again while the
	// session lasts.
	Run(ctx context.Context, s *Session) error
}

// ControllerFunc returns a controller that calls run.
func ControllerFunc(name string, run func(ctx context.Context, s *Session) error) Controller {
	return controllerFunc{name: name, run: run}
}

type controllerFunc struct {
	name string
	run  func(ctx context.Context, s *Session) error
}

// Name implements Controller.
func (c controllerFunc) Name() string { return c.name }

// Run implements Controller.
func (c controllerFunc) Run(ctx context.Context, s *Session) error { return c.run(ctx, s) }

// runController runs a controller, and restarts it whenever it returns before the session has
// ended. It first waits until the controller's run in the previous session has returned.
func (s *Session) runController(ctx context.Context, controller Controller) {
	stopped := make(chan struct{})
	defer close(stopped)
	if !s.node.claimController(ctx, controller.Name(), stopped) {
		return
	}
	defer s.node.controllerDone.Delete(controller.Name())
	defer context.AfterFunc(ctx, func() {
		if s.node.isStuck(stopped) {
			s.node.fail(fmt.Errorf("%w: %s", errStuck, controller.Name()))
		}
	})()
	for {
		err := controller.Run(ctx, s)
		if ctx.Err() != nil {
			return
		}
		s.node.log.Warn("controller failed: restarting", "duty", controller.Name(), "error", err)
		if sleep.For(ctx, controllerRestartDelay) != nil {
			return
		}
	}
}

const controllerRestartDelay = time.Second

// claimController keeps a controller from running twice at once. It waits until the controller's
// previous run has stopped, and then registers the new run. The caller must close the channel
// stopped when the new run ends. claimController returns false if the context ends first.
func (n *Node) claimController(ctx context.Context, name string, stopped <-chan struct{}) bool {
	for {
		stored, running := n.controllerDone.LoadOrStore(name, stopped)
		if !running {
			return true
		}
		previous, _ := stored.(<-chan struct{})
		select {
		case <-previous:
		case <-ctx.Done():
			return false
		}
	}
}

// activeControllers returns the names of running controllers.
func (n *Node) activeControllers() string {
	var names []string
	for name := range n.controllerDone.Range {
		if name, ok := name.(string); ok {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

const confirmInterval = 500 * time.Millisecond

// AfterRestoreConfirmed wraps a controller so that it does not start while a restore awaits the
// operator's confirmation. Until then, the restored state may not match the pods and clouds that
// really exist. Checking at the start is enough, because every restore begins a new leadership
// session, which restarts all controllers.
func AfterRestoreConfirmed(controller Controller) Controller {
	return ControllerFunc(controller.Name(), func(ctx context.Context, s *Session) error {
		if s.View().RestoreOpen() {
			s.node.log.Warn("controller waiting for restore confirmation", "duty", controller.Name())
		}
		for s.View().RestoreOpen() {
			if sleep.For(ctx, confirmInterval) != nil {
				return ctx.Err()
			}
		}
		return controller.Run(ctx, s)
	})
}
