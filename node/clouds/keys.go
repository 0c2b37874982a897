package clouds

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/seal"
	"github.com/keysteward/keysteward/node/sleep"
)

// These constants limit how many keys are generated concurrently. An RSA key is slow: it occupies a
// core for seconds.
const (
	maxFastKeyGenerations = 32
	maxSlowKeyGenerations = 1
)

// keyGenerator generates the private keys for the user certificates of logical clouds. It needs no
// connection to the clouds' Kubernetes clusters.
type keyGenerator struct {
	controller *Controller
	session    Session
	goroutines *sync.WaitGroup
	fastSlots  chan struct{}
	slowSlots  chan struct{}

	mu      sync.Mutex
	reasons map[keyID]reason // reasons has an entry for each key that is being generated.
}

// keyID identifies a key to generate.
type keyID struct {
	project, cloud string
	generation     uint64
}

func keyIDOf(c *fsmpb.LogicalCloud) keyID {
	return keyID{c.GetProject(), c.GetMetadata().GetName(), c.GetGeneration()}
}

func newKeyGenerator(c *Controller, s Session, owned *sync.WaitGroup) *keyGenerator {
	return &keyGenerator{
		controller: c, session: s, goroutines: owned, reasons: make(map[keyID]reason),
		fastSlots: make(chan struct{}, maxFastKeyGenerations), slowSlots: make(chan struct{}, maxSlowKeyGenerations),
	}
}

// generateMissing starts a goroutine for each key that is missing and not already being generated.
func (k *keyGenerator) generateMissing(ctx context.Context, view *fsm.View) {
	for row := range view.AllOpenCertificates() {
		cloud := cloudOf(view, row)
		isWanted := row.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_WANTED
		if row.GetRemoving() || cloud.GetKey() != nil || !fsm.IsUp(cloud) || !isWanted {
			continue
		}
		id := keyIDOf(cloud)
		k.mu.Lock()
		_, begun := k.reasons[id]
		if !begun {
			k.reasons[id] = reason{}
		}
		k.mu.Unlock()
		if !begun {
			k.goroutines.Go(func() { k.run(ctx, id) })
		}
	}
}

// reason returns why a key is missing.
func (k *keyGenerator) reason(id keyID) reason {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.reasons[id]
}

// run generates and installs a key. It retries until the cloud has the key or no longer needs it.
func (k *keyGenerator) run(ctx context.Context, id keyID) {
	defer func() {
		k.mu.Lock()
		delete(k.reasons, id)
		k.mu.Unlock()
	}()
	for failures := 1; ctx.Err() == nil; failures++ {
		cloud := k.session.View().CloudFor(id.project, id.cloud, id.generation)
		if !fsm.IsUp(cloud) || keyIDOf(cloud) != id || cloud.GetKey() != nil || cloud.GetUser() == "" {
			return
		}
		err := k.generate(ctx, cloud)
		if err == nil || errors.Is(err, fsm.Refused(fsm.StaleGeneration)) || errors.Is(err, fsm.Refused(fsm.Exists)) {
			continue
		}
		if ctx.Err() == nil {
			k.controller.log.Warn("key generation failed",
				"cloud", id.project+"/"+id.cloud, "generation", id.generation, "error", err)
		}
		k.mu.Lock()
		k.reasons[id] = explain(err)
		k.mu.Unlock()
		sleep.UnlessCalled(ctx, k.controller.cfg.backoffAfter(failures), nil)
	}
}

func (k *keyGenerator) generate(ctx context.Context, cloud *fsmpb.LogicalCloud) error {
	algorithm, err := certificate.ParseAlgorithm(cloud.GetAlgorithm())
	if err != nil {
		return reasonErrorf(CodeFailed, "%v", err)
	}
	slots := k.fastSlots
	if algorithm == certificate.RSA4096 {
		slots = k.slowSlots
	}
	release, err := acquire(ctx, slots)
	if err != nil {
		return err
	}
	key, err := certificate.GenerateKey(algorithm)
	if err != nil {
		release()
		return fmt.Errorf("generate key: %w", err)
	}
	if algorithm != certificate.RSA4096 {
		defer release()
	} else {
		// Release the semaphore early, so that the next RSA key can be generated while Raft commits
		// this one.
		release()
	}
	defer key.Zero()
	return k.install(ctx, cloud, key)
}

// install stores the encrypted key in the replicated state. The same command records the name of
// the first CSR for each of the cloud's cluster references.
func (k *keyGenerator) install(ctx context.Context, cloud *fsmpb.LogicalCloud, key certificate.Key) error {
	view := k.session.View()
	var rows []*fsmpb.Certificate
	for _, reference := range cloud.GetPlan().GetReferences() {
		row := view.CertificateFor(cloud.GetProject(), cloud.GetMetadata().GetName(), reference, cloud.GetGeneration())
		if row.GetGeneration() == cloud.GetGeneration() {
			rows = append(rows, row)
		}
	}
	command, err := installKeyCommand(view, cloud, key, rows)
	if err != nil {
		return err
	}
	if failpoint.Enabled {
		failpoint.Reach(PointKeyMade)
	}
	plain := key.PKCS8()
	defer clear(plain)
	id := seal.CloudKeyID(command.GetProject(), command.GetCloud(), command.GetGeneration())
	_, err = seal.ProposeSealed(ctx, k.controller.cfg.Secrets.sealer, k.session,
		func(ring *seal.Keyring) (*fsmpb.Command, error) {
			encrypted, err := ring.Seal(seal.KindCloudKey, id, plain)
			command.Key.Sealed = encrypted
			return &fsmpb.Command{Caller: fsmpb.ControllerCaller(auditName), Body: fsmpb.BodyOf(command)}, err
		})
	if err != nil {
		return fmt.Errorf("install key of logical cloud %s/%s: %w", command.GetProject(), command.GetCloud(), err)
	}
	return nil
}

// installKeyCommand builds the command that stores a cloud's key and requests a certificate for
// each record in rows. The caller adds the encrypted key.
func installKeyCommand(
	view *fsm.View, cloud *fsmpb.LogicalCloud, key certificate.Key, rows []*fsmpb.Certificate,
) (*fsmpb.InstallCloudKey, error) {
	who := certificate.Owner{
		ClusterID: view.Meta().GetClusterId(), Project: cloud.GetProject(), Cloud: cloud.GetMetadata().GetName(),
		Generation: cloud.GetGeneration(),
	}
	name := who.CommonName(cloud.GetUser())
	request, err := certificate.Request(key, name)
	if err != nil {
		return nil, fmt.Errorf("create certificate request: %w", err)
	}
	command := &fsmpb.InstallCloudKey{
		Project: who.Project, Cloud: who.Cloud, Generation: who.Generation,
		Key: &fsmpb.CloudKey{PublicKey: key.SPKI(), Request: request, CommonName: name},
	}
	for _, row := range rows[:min(len(rows), maxObservations)] {
		command.Requests = append(command.Requests, nextRequest(view, row))
	}
	return command, nil
}

// nextRequest prepares the next attempt ("round") to get a certificate for the progress record row.
// It gives the new CSR an unpredictable name.
func nextRequest(view *fsm.View, row *fsmpb.Certificate) *fsmpb.CertificateRequest {
	var random [8]byte
	_, _ = rand.Read(random[:]) // crypto/rand.Read never fails.
	round := row.GetRound() + 1
	return &fsmpb.CertificateRequest{
		Project: row.GetProject(), Cloud: row.GetCloud(), Reference: row.GetReference(),
		Generation: row.GetGeneration(), Round: round, Name: ownerOf(view, row).RequestName(round, random),
	}
}
