package clouds

import (
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/seal"
)

// NextKey generates the key of the generation that an action on a cloud will begin, and names its
// first CSRs, so that one commit decides all of it. It predicts the generation: the state machine
// ignores the key if another one begins. It returns nil where the controller generates the key
// later: if the action needs none or an RSA key, while another call generates one, on a sealed
// node, and after any error.
func (s *Secrets) NextKey(project, name string, action fsmpb.ActOnCloud_Action) *fsmpb.InstallCloudKey {
	if failpoint.Enabled && failpoint.Armed(PointKeyMade) {
		return nil // only the controller reaches the point
	}
	view := s.node.View()
	cloud, rows := nextGeneration(view, project, name, action)
	if cloud == nil || !s.generating.TryLock() { // concurrent calls would predict the same generation
		return nil
	}
	defer s.generating.Unlock()
	algorithm, err := certificate.ParseAlgorithm(cloud.GetAlgorithm())
	if err != nil || algorithm == certificate.RSA4096 {
		return nil
	}
	ring, err := s.ring(view)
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
	view *fsm.View, ring *seal.Keyring, algorithm certificate.Algorithm, cloud *fsmpb.LogicalCloud, rows []*fsmpb.Certificate,
) (*fsmpb.InstallCloudKey, error) {
	key, err := certificate.GenerateKey(algorithm)
	if err != nil {
		return nil, err
	}
	defer key.Zero()
	command, err := installation(view, cloud, key, rows)
	if err != nil {
		return nil, err
	}
	plain := key.PKCS8()
	defer clear(plain)
	return command, sealKey(ring, command, plain)
}

// nextGeneration returns what the cloud and its rows will be, as far as the key depends on it; nil
// if the action begins no generation.
func nextGeneration(view *fsm.View, project, name string, action fsmpb.ActOnCloud_Action) (*fsmpb.LogicalCloud, []*fsmpb.Certificate) {
	now := view.Cloud(project, name)
	var references []string
	user := now.GetUser()
	switch {
	case now == nil:
		return nil, nil
	case action == fsmpb.ActOnCloud_ACTION_INSTANTIATE && !fsm.IsUp(now):
		for r := range view.ClusterReferences(project, name) {
			references = append(references, r.GetMetadata().GetName())
		}
	case action == fsmpb.ActOnCloud_ACTION_ROTATE_KEY && fsm.IsUp(now):
		user = fsm.PlannedSettings(now).GetUsers()[0].GetName()
		references = now.GetPlan().GetReferences()
	}
	if len(references) == 0 {
		return nil, nil
	}
	next := &fsmpb.LogicalCloud{
		Project: project, Metadata: now.GetMetadata(), User: user, Algorithm: now.GetAlgorithm(),
		Generation: fsm.NextGeneration(view.Meta()),
	}
	rows := make([]*fsmpb.Certificate, len(references))
	for i, reference := range references {
		rows[i] = &fsmpb.Certificate{Project: project, Cloud: name, Reference: reference, Generation: next.GetGeneration()}
	}
	return next, rows
}
