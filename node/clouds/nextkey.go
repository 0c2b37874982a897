package clouds

import (
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/seal"
)

// NextKey generates a cloud's next key in advance, for an action that will begin a new generation
// of the cloud's credentials: instantiation or key rotation. It also chooses the names of the first
// CSRs. The action, the key and the names can then be stored in a single Raft log entry. NextKey
// has to predict the number of the new generation. If the prediction is wrong, the state machine
// ignores the key.
//
// NextKey returns nil if the action needs no key. It also returns nil if the key would be an RSA
// key, if another call is generating a key, if the node is sealed, or after any error. In those
// cases the controller generates the key later.
func (s *Secrets) NextKey(project, name string, action fsmpb.ActOnCloud_Action) *fsmpb.InstallCloudKey {
	if failpoint.Enabled && failpoint.Armed(PointKeyMade) {
		return nil // Leave the key to the controller, because only it reaches the failpoint.
	}
	view := s.node.View()
	cloud, rows := nextGeneration(view, project, name, action)
	// Concurrent calls would predict the same generation, so only one of them generates a key.
	if cloud == nil || !s.generating.TryLock() {
		return nil
	}
	defer s.generating.Unlock()
	algorithm, err := certificate.ParseAlgorithm(cloud.GetAlgorithm())
	if err != nil || algorithm == certificate.RSA4096 {
		return nil
	}
	ring, err := s.keyring(view)
	if err != nil {
		return nil
	}
	command, err := generateKey(view, ring, algorithm, cloud, rows)
	if err != nil {
		return nil
	}
	return command
}

func generateKey(
	view *fsm.View,
	ring *seal.Keyring,
	algorithm certificate.Algorithm,
	cloud *fsmpb.LogicalCloud,
	rows []*fsmpb.Certificate,
) (*fsmpb.InstallCloudKey, error) {
	key, err := certificate.GenerateKey(algorithm)
	if err != nil {
		return nil, err
	}
	defer key.Zero()
	command, err := installKeyCommand(view, cloud, key, rows)
	if err != nil {
		return nil, err
	}
	plain := key.PKCS8()
	defer clear(plain)
	return command, encryptKey(ring, command, plain)
}

// nextGeneration predicts what the cloud and its certificate records will look like after the
// action. It fills in only the fields that are needed to generate the key. It returns nil if the
// action does not begin a new generation.
func nextGeneration(
	view *fsm.View, project, name string, action fsmpb.ActOnCloud_Action,
) (*fsmpb.LogicalCloud, []*fsmpb.Certificate) {
	current := view.Cloud(project, name)
	var references []string
	user := current.GetUser()
	switch {
	case current == nil:
		return nil, nil
	case action == fsmpb.ActOnCloud_ACTION_INSTANTIATE && !fsm.IsUp(current):
		for r := range view.ClusterReferences(project, name) {
			references = append(references, r.GetMetadata().GetName())
		}
	case action == fsmpb.ActOnCloud_ACTION_ROTATE_KEY && fsm.IsUp(current):
		user = fsm.PlannedSettings(current).GetUsers()[0].GetName()
		references = current.GetPlan().GetReferences()
	}
	if len(references) == 0 {
		return nil, nil
	}
	next := &fsmpb.LogicalCloud{
		Project: project, Metadata: current.GetMetadata(), User: user, Algorithm: current.GetAlgorithm(),
		Generation: fsm.NextGeneration(view.Meta()),
	}
	rows := make([]*fsmpb.Certificate, len(references))
	for i, reference := range references {
		rows[i] = &fsmpb.Certificate{
			Project: project, Cloud: name, Reference: reference, Generation: next.GetGeneration(),
		}
	}
	return next, rows
}
