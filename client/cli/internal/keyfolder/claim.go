package keyfolder

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/atomicfile"
)

// ClaimFile is the name of the file that records which pod owns a folder. The pod UID is also
// written to keystore.PodUIDFile, for use by scripts. In folders from older releases,
// keystore.PodUIDFile contains the whole claim. The name ClaimFile must begin with
// keystore.PodUIDFile, so that package keystore does not mistake the file for another program's.
const ClaimFile = keystore.PodUIDFile + ".claim"

// claim is the content of ClaimFile. The first line is the pod UID, and the second is
// namespace/pod. Once a server has answered, a third line has the cluster ID and the highest
// fencing token seen. Later runs reject an answer from another cluster or with a lower fencing
// token, because the answering server may have an outdated state.
type claim struct {
	podUID, pod string
	cluster     string
	fence       int64
}

// ExportOwner is the value of claim.pod for a folder that "keys export" writes. In such a claim,
// podUID is the ID of the export.
const ExportOwner = "a key export"

func (c claim) owner() string {
	if c.pod == ExportOwner {
		return c.pod
	}
	return "pod " + c.pod
}

func (c claim) text() string {
	text := c.podUID + "\n" + c.pod + "\n"
	if c.cluster != "" {
		text += fmt.Sprintf("%s %d\n", c.cluster, c.fence)
	}
	return text
}

// Claimed is a folder whose owner is recorded in ClaimFile.
type Claimed struct {
	// PodUID is the UID to send in requests.
	PodUID string
	// Cluster is the ID of the cluster that answered an earlier run. It is empty if none did.
	Cluster string
	// Fence is the highest fencing token that this cluster has returned.
	Fence int64

	dir string
	// createdFolders lists the folders that this run created, outermost first.
	createdFolders []string
	// found is the claim that this run found, or nil if there was none.
	found *claim
	// written is the claim that this run wrote, or nil if it wrote none.
	written *claim
}

// Claim records in dir that the folder belongs to a pod. It fails if the folder belongs to
// another pod.
//
// It must run before the first request, because it stores the pod UID. If the UID were lost, the
// next run would count as another pod, and would wait forever for the keys that the first run
// holds. A UID passed in the parameter "given" replaces the stored UID, because Kubernetes attaches
// the same volume to a replacement pod.
func Claim(dir, namespace, pod, given string) (*Claimed, error) {
	made, err := atomicfile.MakeFolder(dir)
	if err != nil {
		return nil, fmt.Errorf("create folder: %w", err)
	}
	c := &Claimed{dir: dir, createdFolders: made}
	wanted := claim{podUID: given, pod: path.Join(namespace, pod)}
	stored, err := readClaim(dir)
	if err != nil {
		return nil, err
	}
	c.found = stored
	if stored == nil {
		if wanted.podUID == "" {
			wanted.podUID = uuid.NewString()
		}
		stored, err = wanted.writeIfAbsent(dir)
		if err != nil {
			return nil, fmt.Errorf("claim folder %s: %w", dir, err)
		}
		if *stored == wanted {
			c.written = &wanted
		}
	}
	if stored.pod != wanted.pod {
		return nil, fmt.Errorf("%w: %s belongs to %s, not to %s: choose another folder",
			keystore.ErrOccupied, dir, stored.owner(), wanted.pod)
	}
	c.PodUID = stored.podUID
	c.Cluster = stored.cluster
	c.Fence = stored.fence
	if given == "" || given == stored.podUID {
		if text, _ := os.ReadFile(filepath.Join(dir, keystore.PodUIDFile)); string(text) == stored.podUID+"\n" {
			return c, nil
		}
		// PodUIDFile is missing because the claim is new, or it contains a whole claim in the old
		// format. Write both ClaimFile and PodUIDFile in the current format.
		_, err = stored.writeIfAbsent(dir)
		if err == nil {
			err = replaceIn(dir, keystore.PodUIDFile, stored.podUID+"\n")
		}
		if err != nil {
			return nil, fmt.Errorf("claim folder %s: %w", dir, err)
		}
		return c, nil
	}
	wanted.cluster = stored.cluster
	wanted.fence = stored.fence
	if err := wanted.replace(dir); err != nil {
		return nil, fmt.Errorf("claim folder %s: %w", dir, err)
	}
	c.written = &wanted
	c.PodUID = given
	return c, nil
}

// RecordAnswer stores the cluster ID and the fencing token from a server's answer in the claim.
func (c *Claimed) RecordAnswer(cluster string, fence int64) error {
	stored, err := readClaim(c.dir)
	if err != nil {
		return err
	}
	if stored == nil || stored.podUID != c.PodUID {
		// Another run has removed or replaced the claim.
		return nil
	}
	if stored.cluster == cluster && stored.fence >= fence {
		return nil
	}
	stored.cluster = cluster
	stored.fence = fence
	if err := stored.replace(c.dir); err != nil {
		return fmt.Errorf("record fencing token in %s: %w", c.dir, err)
	}
	return nil
}

// Undo removes the claim that this run wrote, and the folders that it created. Call it only if the
// request had no effect. It ignores errors, because a remaining claim does no harm.
func (c *Claimed) Undo() {
	if c.written != nil {
		stored, err := readClaim(c.dir)
		switch {
		case err != nil || stored == nil || *stored != *c.written:
			// The claim is unreadable, or another run has changed it, so it is left alone.
		case c.found != nil:
			_ = c.found.replace(c.dir)
		default:
			_ = os.Remove(filepath.Join(c.dir, keystore.PodUIDFile))
			_ = os.Remove(filepath.Join(c.dir, ClaimFile))
		}
	}
	for _, folder := range slices.Backward(c.createdFolders) {
		// Remove fails for a folder that is not empty, which is intended.
		_ = os.Remove(folder)
	}
}

// readClaim returns the claim in dir, or nil if there is none.
func readClaim(dir string) (*claim, error) {
	// Read PodUIDFile before ClaimFile, because a concurrent run writes them in the opposite order.
	// Otherwise this run could see a new PodUIDFile without its ClaimFile, and would mistake it for
	// a claim in the old format.
	name := filepath.Join(dir, keystore.PodUIDFile)
	raw, err := os.ReadFile(name)
	if whole, claimErr := os.ReadFile(filepath.Join(dir, ClaimFile)); !errors.Is(claimErr, os.ErrNotExist) {
		name = filepath.Join(dir, ClaimFile)
		raw = whole
		err = claimErr
	}
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the folder's owner: %w", err)
	}
	c, ok := parseClaim(string(raw))
	if !ok {
		return nil, fmt.Errorf(
			"%s is damaged: expected lines with the pod UID, namespace/pod, and optionally the cluster and fencing "+
				"token",
			name)
	}
	return &c, nil
}

func parseClaim(text string) (claim, bool) {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	if len(lines) < 2 || len(lines) > 3 || client.CheckPodUID(lines[0]) != nil || lines[1] == "" {
		return claim{}, false
	}
	c := claim{podUID: lines[0], pod: lines[1]}
	if len(lines) == 2 {
		return c, true
	}
	cluster, fence, _ := strings.Cut(lines[2], " ")
	n, err := strconv.ParseInt(fence, 10, 64)
	c.cluster = cluster
	c.fence = n
	return c, err == nil && n >= 0 && cluster != ""
}

// writeIfAbsent writes the claim unless the folder already has one. It returns the claim that is in
// the file afterwards.
func (c claim) writeIfAbsent(dir string) (*claim, error) {
	temporary, err := writeTemporary(dir, c.text())
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.Remove(temporary) }()
	err = os.Link(temporary, filepath.Join(dir, ClaimFile))
	if errors.Is(err, os.ErrExist) {
		return readClaim(dir)
	}
	if err != nil {
		// Fall back to a rename, because the file system may not support hard links.
		err = os.Rename(temporary, filepath.Join(dir, ClaimFile))
	}
	if err != nil {
		return nil, err
	}
	return &c, atomicfile.SyncFolder(dir)
}

func (c claim) replace(dir string) error {
	if err := replaceIn(dir, ClaimFile, c.text()); err != nil {
		return err
	}
	return replaceIn(dir, keystore.PodUIDFile, c.podUID+"\n")
}

func replaceIn(dir, name, text string) error {
	temporary, err := writeTemporary(dir, text)
	if err != nil {
		return err
	}
	if err := os.Rename(temporary, filepath.Join(dir, name)); err != nil {
		_ = os.Remove(temporary)
		return err
	}
	return atomicfile.SyncFolder(dir)
}

// writeTemporary writes text to a new temporary file in dir, and returns its path. The name begins
// with keystore.PodUIDFile, so that package keystore does not mistake the file for another
// program's.
func writeTemporary(dir, text string) (string, error) {
	// CreateTemp gives the file mode 0600.
	f, err := os.CreateTemp(dir, keystore.PodUIDFile+".tmp-*")
	if err != nil {
		return "", err
	}
	_, err = f.WriteString(text)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		_ = os.Remove(f.Name())
		return "", err
	}
	return f.Name(), nil
}
