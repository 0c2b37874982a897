package keys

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

// ClaimFile has the claim. keystore.PodUIDFile is a copy of its first line for scripts; released versions kept the
// whole claim there. Package keystore knows both files by the beginning of their names.
const ClaimFile = keystore.PodUIDFile + ".claim"

// claim is the content of claimFile: lines with the pod UID, namespace/pod and, after the
// first answer, the cluster and its highest fencing token. Later runs reject answers of another
// cluster, or with a lower token: the server may have an outdated state.
type claim struct {
	podUID, pod string
	cluster     string
	fence       int64
}

// exportOwner is in place of the pod in the folder of an export, whose ID is then the UID.
const exportOwner = "a key export"

func (c claim) owner() string {
	if c.pod == exportOwner {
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

// Claimed is a folder with a claim.
type Claimed struct {
	PodUID  string // to ask with
	Cluster string // which answered before; empty if none did
	Fence   int64  // highest that it gave

	dir    string
	made   []string // folders made for it, outermost first
	before *claim   // what stood there; nil if nothing
	now    *claim   // what this run wrote; nil if it wrote nothing
}

// ClaimFolder stores the pod UID before the first request. If it were lost, the next run would count
// as another pod, and wait forever for keys that the first one holds. The folder of another pod is
// rejected. A given UID replaces the stored one, because a replaced pod gets its volume back.
func ClaimFolder(dir, namespace, pod, given string) (*Claimed, error) {
	made, err := atomicfile.MakeFolder(dir)
	if err != nil {
		return nil, fmt.Errorf("create folder: %w", err)
	}
	c := &Claimed{dir: dir, made: made}
	wanted := claim{podUID: given, pod: path.Join(namespace, pod)}
	kept, err := readClaim(dir)
	if err != nil {
		return nil, err
	}
	c.before = kept
	if kept == nil {
		if wanted.podUID == "" {
			wanted.podUID = uuid.NewString()
		}
		kept, err = wanted.writeFirst(dir)
		if err != nil {
			return nil, fmt.Errorf("claim folder %s: %w", dir, err)
		}
		if *kept == wanted {
			c.now = &wanted
		}
	}
	if kept.pod != wanted.pod {
		return nil, fmt.Errorf("%w: %s belongs to %s, not to %s: choose another folder", keystore.ErrOccupied, dir, kept.owner(), wanted.pod)
	}
	c.PodUID = kept.podUID
	c.Cluster = kept.cluster
	c.Fence = kept.fence
	if given == "" || given == kept.podUID {
		if text, _ := os.ReadFile(filepath.Join(dir, keystore.PodUIDFile)); string(text) == kept.podUID+"\n" {
			return c, nil
		}
		// The claim is new, or in the file of a released version.
		_, err = kept.writeFirst(dir)
		if err == nil {
			err = replaceIn(dir, keystore.PodUIDFile, kept.podUID+"\n")
		}
		if err != nil {
			return nil, fmt.Errorf("claim folder %s: %w", dir, err)
		}
		return c, nil
	}
	wanted.cluster = kept.cluster
	wanted.fence = kept.fence
	if err := wanted.replace(dir); err != nil {
		return nil, fmt.Errorf("claim folder %s: %w", dir, err)
	}
	c.now = &wanted
	c.PodUID = given
	return c, nil
}

// answered stores the cluster and fencing token of an answer.
func (c *Claimed) answered(cluster string, fence int64) error {
	kept, err := readClaim(c.dir)
	if err != nil || kept == nil || kept.podUID != c.PodUID || kept.cluster == cluster && kept.fence >= fence {
		return err // nothing to write, or another run's by now
	}
	kept.cluster = cluster
	kept.fence = fence
	if err := kept.replace(c.dir); err != nil {
		return fmt.Errorf("record fencing token in %s: %w", c.dir, err)
	}
	return nil
}

// Undo removes the claim of this run if nothing was requested. Errors do no harm.
func (c *Claimed) Undo() {
	if c.now != nil {
		stands, err := readClaim(c.dir)
		switch {
		case err != nil || stands == nil || *stands != *c.now:
			// another run's by now
		case c.before != nil:
			_ = c.before.replace(c.dir)
		default:
			_ = os.Remove(filepath.Join(c.dir, keystore.PodUIDFile))
			_ = os.Remove(filepath.Join(c.dir, ClaimFile))
		}
	}
	for _, folder := range slices.Backward(c.made) {
		_ = os.Remove(folder) // only if it is empty
	}
}

// readClaim returns nil if there is no claim.
func readClaim(dir string) (*claim, error) {
	// The UID is read first: another run writes it after its claim.
	name := filepath.Join(dir, keystore.PodUIDFile)
	raw, err := os.ReadFile(name)
	if whole, other := os.ReadFile(filepath.Join(dir, ClaimFile)); !errors.Is(other, os.ErrNotExist) {
		name = filepath.Join(dir, ClaimFile)
		raw = whole
		err = other
	}
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the folder's owner: %w", err)
	}
	c, ok := parseClaim(string(raw))
	if !ok {
		return nil, fmt.Errorf("%s is damaged: expected lines with pod UID, namespace/pod, and optionally cluster and fence", name)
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

// writeFirst writes the claim unless another run did, and returns the one in the file.
func (c claim) writeFirst(dir string) (*claim, error) {
	temporary, err := writeTemporary(dir, c.text())
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.Remove(temporary) }()
	err = os.Link(temporary, filepath.Join(dir, ClaimFile))
	if errors.Is(err, os.ErrExist) {
		return readClaim(dir)
	}
	if err != nil { // a file system without hard links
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

// writeTemporary writes a temporary file, which package keystore recognizes by its name.
func writeTemporary(dir, text string) (string, error) {
	f, err := os.CreateTemp(dir, keystore.PodUIDFile+".tmp-*") // of mode 0600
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
